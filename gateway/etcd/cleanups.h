// Cleanups counts the writes that remove a canceled waiter's key, or that create a key which may have to be removed, so
// that the gateway can wait for them before it exits. It is thread-safe.
#pragma once

#include <atomic>
#include <cstddef>

namespace loyal::gateway {

class Cleanups {
 public:
    void begin() { ++pending_; }
    void end() { --pending_; }
    [[nodiscard]] bool is_pending() const { return pending_ > 0; }

 private:
    std::atomic<std::size_t> pending_ = 0;
};

}  // namespace loyal::gateway
