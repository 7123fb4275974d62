// WorkQueue passes tasks from the event loop to one worker thread. push() never blocks; instead, the loop watches
// size() and stops reading from sockets before the queue grows too long. A worker that waits for a long time releases
// its cached memory.
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <mutex>
#include <utility>

#include "base/daemon/spare_memory.h"
#include "base/sync/condition_variable.h"

namespace loyal::replica {

template <class T>
class WorkQueue {
 public:
    void push(T value) {
        {
            const std::lock_guard lock(mutex_);
            values_.push_back(std::move(value));
            size_.store(values_.size(), std::memory_order_relaxed);
        }
        ready_.notify_one();
    }
    // Waits for values and returns all of them, in order. The result is empty if the queue is stopped or `deadline`
    // passes while no value is queued.
    [[nodiscard]] std::deque<T> take_until(std::chrono::steady_clock::time_point deadline) {
        std::unique_lock lock(mutex_);
        const auto something = [this] { return stopped_ || !values_.empty(); };
        if (deadline == std::chrono::steady_clock::time_point::max()) {
            wait_at_rest(ready_, lock, something);
        } else {
            ready_.wait_until(lock, deadline, something);
        }
        size_.store(0, std::memory_order_relaxed);
        return std::exchange(values_, {});
    }
    [[nodiscard]] std::deque<T> take() { return take_until(std::chrono::steady_clock::time_point::max()); }
    // Stops the queue. Values that were already pushed are still delivered; after that, take() immediately returns an
    // empty result.
    void stop() {
        {
            const std::lock_guard lock(mutex_);
            stopped_ = true;
        }
        ready_.notify_all();
    }
    [[nodiscard]] bool stopped() {
        const std::lock_guard lock(mutex_);
        return stopped_ && values_.empty();
    }
    [[nodiscard]] std::size_t size() const { return size_.load(std::memory_order_relaxed); }

 private:
    std::mutex mutex_;
    ConditionVariable ready_;
    std::deque<T> values_;
    std::atomic<std::size_t> size_{0};
    bool stopped_ = false;
};

}  // namespace loyal::replica
