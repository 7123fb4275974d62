// RequestWindow limits the requests that are in the client library, which serves them first come, first served. The
// excess waits here, where the connections take turns. A connection with only a few small requests never waits.
#pragma once

#include "gateway/transport/buffers.h"
#include "gateway/transport/fair_queue.h"

namespace loyal::gateway {

// It must be owned by a shared_ptr. Its reservations may outlive it.
class RequestWindow : public std::enable_shared_from_this<RequestWindow> {
 public:
    using Time = std::chrono::steady_clock::time_point;
    // A request costs this much plus its size in bytes.
    static constexpr std::size_t request_cost = 4U << 10U;
    static constexpr std::size_t guaranteed_cost = 16U << 10U;  // What each connection may have in a full window.

    struct Request {
        LanePtr lane;
        std::size_t bytes = 0;
        std::size_t extra_cost = 0;  // For a request that causes more work than its size suggests.
        Time deadline = Time::max();
        std::stop_token stop{};
        // Gets the request's part of the window, or null if the request was stopped or expired while it waited.
        std::function<void(Reservation)> start{};

        [[nodiscard]] std::size_t cost() const { return request_cost + bytes + extra_cost; }
    };

    RequestWindow(BufferBudget& buffers, std::size_t cost_max) : buffers_(buffers), cost_max_(cost_max) {}

    // Returns true if the request would have to wait, although the waiting work already fills the budget.
    [[nodiscard]] bool refuses(const Request& request) const { return buffers_.is_full_of_work() && !fits(request); }
    // Starts the request now, or later in its lane. The requests of one lane start in order.
    void enter(Request request);
    void tick(Time now, std::size_t cost_max);  // Call it at every tick_interval.

 private:
    struct Waiter {
        LanePtr lane;
        Request request;
        HeldBytes memory;
        Reservation input;
    };
    struct Usage {
        std::size_t cost = 0;
        std::size_t unstarted = 0;  // Admitted requests whose task has not run yet.
    };

    [[nodiscard]] bool has_space() const { return cost_ < cost_max_; }
    [[nodiscard]] bool fits(const Request& request) const;
    [[nodiscard]] bool is_guaranteed(const Request& request) const;
    [[nodiscard]] Reservation reserve(const Request& request);
    void release(const Lane* lane, std::size_t cost);
    void admit(Request request);

    BufferBudget& buffers_;
    std::size_t cost_max_, cost_ = 0;
    std::unordered_map<const Lane*, Usage> usage_;
    FairQueue<Waiter> waiting_;
};

}  // namespace loyal::gateway
