// Cleanups counts the writes that the gateway makes on its own behalf, so that it can wait for them before it exits.
// It is thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace loyal::gateway {

class Cleanups {
 public:
    void begin() {
        const std::lock_guard lock(mutex_);
        ++pending_;
    }
    void end() {
        const std::lock_guard lock(mutex_);
        --pending_;
        ended_.notify_all();
    }
    // Returns when no write is pending, or after `timeout`.
    void wait(std::chrono::milliseconds timeout) {
        std::unique_lock lock(mutex_);
        ended_.wait_for(lock, timeout, [this] { return pending_ == 0; });
    }

 private:
    std::mutex mutex_;
    std::condition_variable ended_;
    std::size_t pending_ = 0;
};

}  // namespace loyal::gateway
