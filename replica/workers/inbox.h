// WakeSignal and Inbox carry results from worker threads to the event loop. The results of one producer arrive in
// order, and the loop is woken only once for results that arrive together.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace loyal::replica {

class WakeSignal {
 public:
    // `wake` is the callback that wakes the event loop, and may be called from any thread. It must post a handler to
    // the loop that first calls acknowledge() and then collects the results from all inboxes.
    explicit WakeSignal(std::function<void()> wake) : wake_(std::move(wake)) {}

    void notify() {
        if (!is_pending_.exchange(true)) {
            wake_();
        }
    }
    // Acknowledges a wakeup, so that the next result wakes the event loop again. The loop calls this before it collects
    // the results from the inboxes.
    void acknowledge() { is_pending_.store(false); }

 private:
    std::function<void()> wake_;
    std::atomic<bool> is_pending_{false};
};

template <class T>
class Inbox {
 public:
    explicit Inbox(WakeSignal& wake_signal) : wake_signal_(wake_signal) {}

    void push(T value) {
        put(std::move(value));
        wake_signal_.notify();
    }
    // Adds a value without waking the event loop. Used for results that the loop produces itself.
    void put(T value) {
        const std::lock_guard lock(mutex_);
        values_.push_back(std::move(value));
    }
    [[nodiscard]] std::vector<T> take() {
        const std::lock_guard lock(mutex_);
        std::vector<T> taken = std::exchange(values_, {});
        values_.reserve(std::min(taken.size(), reserved_max));  // Growing it again would move every value once more.
        return taken;
    }
    [[nodiscard]] std::size_t size() {
        const std::lock_guard lock(mutex_);
        return values_.size();
    }
    [[nodiscard]] bool empty() { return size() == 0; }

 private:
    static constexpr std::size_t reserved_max = 64;

    WakeSignal& wake_signal_;
    std::mutex mutex_;
    std::vector<T> values_;
};

}  // namespace loyal::replica
