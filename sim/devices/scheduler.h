// Scheduler: the simulator's virtual clock and event queue. Events for the same instant run in the order in which they
// were scheduled, so a run is deterministic.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

namespace loyal::sim {

using TimeUs = std::uint64_t;  // A simulated time or duration in microseconds. Times count from the start of the run.
inline constexpr TimeUs ms = 1'000;
inline constexpr TimeUs second = 1'000'000;

class Scheduler {
 public:
    using Action = std::function<void()>;

    [[nodiscard]] TimeUs now() const { return now_; }
    [[nodiscard]] std::uint64_t now_ms() const { return now_ / ms; }
    [[nodiscard]] std::uint64_t events() const { return events_; }
    [[nodiscard]] bool empty() const { return queue_.empty(); }

    void after(TimeUs delay, Action action) { at(now_ + delay, std::move(action)); }
    void at(TimeUs time, Action action) {
        std::size_t place = actions_.size();
        if (free_.empty()) {
            actions_.push_back(std::move(action));
        } else {
            place = free_.back();
            free_.pop_back();
            actions_[place] = std::move(action);
        }
        queue_.push_back(Entry{std::max(time, now_), sequence_++, place});
        std::ranges::push_heap(queue_, std::less<>());
    }
    // Runs the next event. Returns false if the queue is empty.
    bool step() {
        if (queue_.empty()) {
            return false;
        }
        std::ranges::pop_heap(queue_, std::less<>());
        const Entry entry = queue_.back();
        queue_.pop_back();
        now_ = entry.time;
        ++events_;
        const Action action = std::exchange(actions_[entry.place], nullptr);
        free_.push_back(entry.place);
        action();
        return true;
    }

 private:
    struct Entry {
        TimeUs time = 0;
        std::uint64_t sequence = 0;
        // Index of this event's callback in the scheduler's callback array. Callbacks are stored outside the heap,
        // because the heap moves its entries around.
        std::size_t place = 0;
        // Orders events by time, latest first. The standard heap functions put the largest element on top, which is
        // then the earliest event.
        friend bool operator<(const Entry& a, const Entry& b) {
            return a.time != b.time ? a.time > b.time : a.sequence > b.sequence;
        }
    };

    std::vector<Entry> queue_;
    std::vector<Action> actions_;
    std::vector<std::size_t> free_;  // Indices of the unused slots in the callback array.
    TimeUs now_ = 0;
    std::uint64_t sequence_ = 0;
    std::uint64_t events_ = 0;
};

}  // namespace loyal::sim
