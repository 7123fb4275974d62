// Ticker: turns the passing of time into the node's ticks. While the replica is idle it wakes the event loop less often
// and runs several ticks at once, and it returns spare memory to the system. Runs on the event loop.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <functional>

#include "replica/node/node.h"

namespace loyal::replica {

class Ticker {
 public:
    // `node` outlives the object. `wake` is called when ticks are due, and must call run_due().
    Ticker(boost::asio::io_context& loop, Node& node, std::function<void()> wake);

    void start();
    void stop();
    void run_due();
    // Call every few ticks, with the number of frames received from clients so far.
    void rest_if_quiet(std::uint64_t client_frames);

    [[nodiscard]] bool is_due() const { return next_tick_ <= Clock::now(); }
    // While resting, ticks are deferred: the caller must run_due() before it gives the node another input.
    [[nodiscard]] bool is_resting() const { return rest_.ticks_at_once > 1; }

 private:
    using Clock = std::chrono::steady_clock;
    struct Rest {
        std::uint64_t client_frames = 0;
        consensus::Height executed;
        Clock::time_point since;
        bool gave_back_memory = false;
        int ticks_at_once = 1;
    };

    void arm();

    Node& node_;
    const std::function<void()> wake_;
    const std::chrono::milliseconds tick_;
    boost::asio::steady_timer timer_;
    Clock::time_point next_tick_;
    Rest rest_;
    bool stopped_ = false;
};

}  // namespace loyal::replica
