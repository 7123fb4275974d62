// What the tests of the worker threads share.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

#include "replica/workers/inbox.h"

namespace loyal::replica::test {

// Replaces the event loop in tests: it sleeps until a worker signals `wake_signal`.
class Waiter {
 public:
    WakeSignal wake_signal{[this] {
        const std::lock_guard lock(mutex_);
        rung_ = true;
        ready_.notify_all();
    }};
    // Takes items from `inbox` until it has at least `count`, or 20 s have passed.
    template <class T>
    std::vector<T> collect(Inbox<T>& inbox, std::size_t count) {
        std::vector<T> result;
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
        while (result.size() < count && std::chrono::steady_clock::now() < deadline) {
            {
                std::unique_lock lock(mutex_);
                ready_.wait_until(lock, deadline, [this] { return rung_; });
                rung_ = false;
            }
            wake_signal.acknowledge();
            for (T& one : inbox.take()) {
                result.push_back(std::move(one));
            }
        }
        return result;
    }

 private:
    std::mutex mutex_;
    std::condition_variable ready_;
    bool rung_ = false;
};

}  // namespace loyal::replica::test
