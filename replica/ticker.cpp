#include "replica/ticker.h"

#include <boost/asio/io_context.hpp>
#include <utility>

#include "base/daemon/spare_memory.h"

namespace loyal::replica {
namespace {

// Maximum number of missed ticks that are run after a pause of the process. Any further ones are dropped.
constexpr int missed_ticks_max = 4;
// Number of ticks per timer wakeup while idle. It is based on the heartbeat, which wakes the other replicas anyway.
constexpr int primary_ticks_at_rest = 5, backup_ticks_at_rest = 10;
constexpr std::chrono::seconds rest_after{1};

}  // namespace

Ticker::Ticker(boost::asio::io_context& loop, Node& node, std::function<void()> wake)
    : node_(node), wake_(std::move(wake)), tick_(node.state().options.core.tick_ms), timer_(loop) {}

void Ticker::start() {
    next_tick_ = Clock::now() + tick_;
    arm();
}

void Ticker::stop() {
    stopped_ = true;
    timer_.cancel();
}

void Ticker::arm() {
    timer_.expires_at(next_tick_ + (rest_.ticks_at_once - 1) * tick_);
    timer_.async_wait([this](const boost::system::error_code& error) {
        if (!error && !stopped_) {
            wake_();
            arm();
        }
    });
}

void Ticker::run_due() {
    const auto now = Clock::now();
    const int due_max = missed_ticks_max + rest_.ticks_at_once - 1;
    for (int i = 0; i < due_max && next_tick_ <= now; ++i) {
        node_.tick();
        next_tick_ += tick_;
    }
    if (next_tick_ <= now) {
        next_tick_ = now + tick_;
    }
}

void Ticker::rest_if_quiet(std::uint64_t client_frames) {
    const auto now = Clock::now();
    if (client_frames != rest_.client_frames || node_.executed_height() != rest_.executed || !node_.is_at_rest()) {
        rest_ = {client_frames, node_.executed_height(), now, false, 1};
    } else if (now - rest_.since >= rest_before_giving_back && !std::exchange(rest_.gave_back_memory, true)) {
        give_back_memory();
    } else if (now - rest_.since >= rest_after) {
        const bool leads = node_.state().primary == node_.state().self;
        rest_.ticks_at_once = leads ? primary_ticks_at_rest : backup_ticks_at_rest;
    }
}

}  // namespace loyal::replica
