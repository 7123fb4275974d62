// DiskSpace is where threads wait after a write failed because the disk is full. The Background thread monitors the
// disk and wakes all waiters to retry, because only a successful write proves that there is space again. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

#include "base/sync/condition_variable.h"

namespace loyal::replica {

// Tracks how long one thread's writes have been failing for lack of disk space, across retries. Only that thread
// updates it; any thread may read it.
class Shortage {
 public:
    void goes_on() {
        if (since_.load(std::memory_order_relaxed) == none) {
            since_.store(Clock::now().time_since_epoch().count(), std::memory_order_relaxed);
        }
    }
    void ends() { since_.store(none, std::memory_order_relaxed); }
    [[nodiscard]] bool is_there() const { return since_.load(std::memory_order_relaxed) != none; }
    [[nodiscard]] bool lasts() const {
        const Clock::rep since = since_.load(std::memory_order_relaxed);
        return since != none && Clock::now().time_since_epoch() - Clock::duration(since) >= long_after;
    }

    // Time for which writes must keep failing before a lack of disk space counts as persistent. It is long enough for
    // the replica to first free all of its preallocated space, which takes about a tenth of this time.
    static constexpr std::chrono::milliseconds long_after{1'000};

 private:
    using Clock = std::chrono::steady_clock;
    static constexpr Clock::rep none = Clock::duration::min().count();
    std::atomic<Clock::rep> since_{none};
};

class DiskSpace {
 public:
    // Blocks a thread that is waiting for disk space until wake_waiters() wakes it to retry, or until the cancellation
    // predicate `over` returns true. A thread that makes the predicate true must also call wake_waiters().
    void wait(const std::function<bool()>& over) {
        std::unique_lock lock(mutex_);
        if (waiting_++ == 0 && wanted_) {
            wanted_();
        }
        retry_signal_.wait(lock, [&, seen = times_] { return times_ != seen || over(); });
        --waiting_;
    }
    // Wakes all waiting threads so that they retry their writes.
    void wake_waiters() {
        {
            const std::lock_guard lock(mutex_);
            ++times_;
        }
        retry_signal_.notify_all();
    }
    [[nodiscard]] bool awaited() const {
        const std::lock_guard lock(mutex_);
        return waiting_ > 0;
    }
    // Sets the callback that is invoked when a thread starts waiting for disk space and no other thread is waiting yet.
    // It runs with the mutex held. Pass an empty function to remove it.
    void on_wanted(std::function<void()> wanted) {
        const std::lock_guard lock(mutex_);
        wanted_ = std::move(wanted);
    }

 private:
    mutable std::mutex mutex_;
    ConditionVariable retry_signal_;
    std::uint64_t times_ = 0;
    std::size_t waiting_ = 0;
    std::function<void()> wanted_;
};

}  // namespace loyal::replica
