#include "gateway/transport/request_window.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t waiter_overhead_bytes = 512;
constexpr std::size_t examined_requests_max = 8'192;  // Per tick.

}  // namespace

bool RequestWindow::is_guaranteed(const Request& request) const {
    const auto usage = usage_.find(request.lane.get());
    return (usage == usage_.end() ? 0 : usage->second.cost) + request.cost() <= guaranteed_cost;
}

// Requests wait only while the window is full, so one that finds space overtakes none.
bool RequestWindow::fits(const Request& request) const {
    return has_space() || (waiting_.first_of(request.lane.get()) == nullptr && is_guaranteed(request));
}

void RequestWindow::enter(Request request) {
    const LanePtr lane = request.lane;
    if (fits(request)) {
        return usage_[lane.get()].unstarted == 0 ? request.start(reserve(request)) : admit(std::move(request));
    }
    const std::size_t bytes = waiter_overhead_bytes + request.bytes;
    waiting_.push({lane, std::move(request), buffers_.hold(bytes), lane->hold_input(bytes)});
}

Reservation RequestWindow::reserve(const Request& request) {
    cost_ += request.cost();
    usage_[request.lane.get()].cost += request.cost();
    return {this, [weak = weak_from_this(), lane = request.lane, cost = request.cost()](RequestWindow*) {
                if (const auto self = weak.lock(); self && !lane->turns().has_stopped()) {
                    self->release(lane.get(), cost);
                }
            }};
}

void RequestWindow::release(const Lane* lane, std::size_t cost) {
    cost_ -= cost;
    usage_.at(lane).cost -= cost;
    if (usage_.at(lane).cost == 0) {
        usage_.erase(lane);
    }
    while (has_space() && !waiting_.empty()) {
        admit(waiting_.pop().request);
    }
    if (const Waiter* next = waiting_.first_of(lane); next != nullptr && is_guaranteed(next->request)) {
        admit(waiting_.pop(lane).request);
    }
}

void RequestWindow::admit(Request request) {
    Lane& lane = *request.lane;
    ++usage_[&lane].unstarted;
    Reservation reserved = reserve(request);
    lane.add([weak = weak_from_this(), part = std::move(reserved), admitted = std::move(request)] {
        if (const auto self = weak.lock()) {
            --self->usage_.at(admitted.lane.get()).unstarted;
            admitted.start(admitted.stop.stop_requested() ? nullptr : part);
        }
    });
}

void RequestWindow::tick(Time now, std::size_t cost_max) {
    const auto is_over = [now](const Waiter& each) {
        return each.request.deadline <= now || each.request.stop.stop_requested();
    };
    for (Waiter& each : waiting_.extract(examined_requests_max, is_over)) {
        each.lane->add([weak = weak_from_this(), start = std::move(each.request.start)] {
            if (!weak.expired()) {
                start(nullptr);
            }
        });
    }
    cost_max_ = cost_max;
    while (has_space() && !waiting_.empty()) {
        admit(waiting_.pop().request);
    }
}

}  // namespace loyal::gateway
