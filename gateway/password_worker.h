// PasswordWorker verifies passwords on a thread of its own, one at a time. That keeps Argon2id off the server's thread,
// and bounds its cost to one core and the memory of one hash.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace loyal::gateway {

class PasswordWorker {
 public:
    // `post` must schedule a task on the server's thread. The destructor drops the checks that have not begun.
    explicit PasswordWorker(std::function<void(std::function<void()>)> post);

    // Calls `done` on the server's thread, with whether the password matches. The caller bounds the number of checks.
    void verify(std::string hash, std::string password, std::function<void(bool)> done);

 private:
    struct Check {
        std::string hash, password;
        std::function<void(bool)> done;
    };
    void run(const std::stop_token& stop);

    std::function<void(std::function<void()>)> post_;
    std::mutex mutex_;
    std::condition_variable_any has_work_;
    std::deque<Check> checks_;
    std::jthread thread_;  // Last, so that it stops before the other members are destroyed.
};

}  // namespace loyal::gateway
