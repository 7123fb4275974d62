// PasswordWorker verifies passwords on a thread of its own, one at a time. That keeps Argon2id off the server's thread,
// and bounds its cost to one core and the memory of one hash.
#pragma once

#include <functional>
#include <string>

#include "gateway/transport/job_thread.h"

namespace loyal::gateway {

class PasswordWorker {
 public:
    // `post` must schedule a task on the server's thread. The destructor drops the checks that have not begun.
    explicit PasswordWorker(std::function<void(std::function<void()>)> post) : post_(std::move(post)) {}

    // Calls `done` on the server's thread, with whether the password matches. The caller bounds the number of checks.
    void verify(std::string hash, std::string password, std::function<void(bool)> done);

 private:
    std::function<void(std::function<void()>)> post_;
    JobThread thread_{"passwords"};  // Last, so that it stops before `post_` is destroyed.
};

}  // namespace loyal::gateway
