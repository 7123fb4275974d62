#include "gateway/transport/list_memory.h"

#include <utility>

#include "base/limits.h"

namespace loyal::gateway {

ListMemory::List::~List() {
    if (const auto memory = memory_.lock(); memory && number_ != 0 && !lane_->turns().has_stopped()) {
        memory->numbers_.erase(number_);
        memory->resize(*this, 0);
    }
}

void ListMemory::set_bytes(List& list, std::size_t bytes) {
    if (list.number_ == 0 && bytes != 0) {
        list.number_ = ++last_number_;
        numbers_.insert(list.number_);
    }
    bytes_ = bytes_ - list.bytes() + bytes;
    list.held_ = buffers_.hold(bytes);
}

void ListMemory::resize(List& list, std::size_t bytes) {
    set_bytes(list, bytes);
    grant_pages(false);
}

void ListMemory::await_page(const ListPtr& list, Task read) {
    Waiter waiter{list->lane_, list, std::move(read)};
    if (list->number_ == 0) {
        unstarted_.push(std::move(waiter));
    } else {
        started_.emplace(list->number_, std::move(waiter));
    }
    grant_pages(false);
}

void ListMemory::grant_pages(bool forces_one) {
    while (!started_.empty() || !unstarted_.empty()) {
        const bool is_oldest = started_.empty() ? numbers_.empty() : started_.begin()->first == *numbers_.begin();
        if (!has_space() && !(is_oldest && (!buffers_.is_full() || forces_one))) {
            return;
        }
        forces_one = false;
        Waiter next = started_.empty() ? unstarted_.pop() : std::move(started_.extract(started_.begin()).mapped());
        set_bytes(*next.list, next.list->bytes() + limits::range_bytes_max);
        next.lane->add([list = std::move(next.list), read = std::move(next.read)] { read(); });
    }
}

// While slow clients fill the budget, the lists still advance by one page per tick.
void ListMemory::tick() {
    constexpr std::size_t examined_max = 8'192;
    const auto is_stopped = [](const Waiter& each) { return each.list->stop_.stop_requested(); };
    std::list<Waiter> stopped = unstarted_.extract(examined_max, is_stopped);
    for (auto next = started_.begin(); next != started_.end();) {
        if (const auto each = next++; is_stopped(each->second)) {
            stopped.push_back(std::move(started_.extract(each).mapped()));
        }
    }
    for (Waiter& each : stopped) {
        each.lane->add(std::move(each.read));
    }
    grant_pages(true);
}

}  // namespace loyal::gateway
