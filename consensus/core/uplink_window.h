// UplinkWindow limits the bytes of a primary's unprepared blocks once its uplink has been congested (protocol rule B3).
// TCP does not prevent that: a burst on several connections overflows the router's buffer, and the line idles while the
// retransmissions hold up all blocks behind them.
//
// The signal is a block's *delay*: the time until a peer voted for it, minus the round trip to that peer. Disks and
// CPUs add to it too, so the window shrinks only for a delay that is as long as that of a retransmission.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/assert.h"

namespace loyal::consensus {

class UplinkWindow {
 public:
    static constexpr std::uint64_t bytes_min = 256U << 10U;
    static constexpr std::uint64_t lasts_ms = 15'000;  // The limit is removed after this long without congestion.

    struct Sample {
        std::uint64_t bytes = 0;
        std::uint64_t ahead = 0;       // The size of the unprepared blocks right after this block was proposed.
        std::uint64_t latency_ms = 0;  // The time until a quorum had voted for it.
        std::uint64_t delay_ms = 0;    // The shortest among a quorum's votes, and at most the latency.
        // The longest among them. The delay without a queue is taken from it, so a Byzantine peer cannot lower that.
        std::uint64_t longest_delay_ms = 0;
    };

    // Returns nullopt if there is no limit.
    [[nodiscard]] std::optional<std::uint64_t> bytes() const { return bytes_; }

    void prepared(const Sample& block, std::uint64_t now_ms) {
        LOYAL_ASSERT(block.delay_ms <= block.latency_ms, "the delay must be a part of the latency");
        prepared_bytes_ += block.bytes;
        idle_ms_ = std::min(idle_ms_, block.longest_delay_ms);
        smoothed_ms_ = (3 * smoothed_ms_ + block.delay_ms) / 4;
        if (now_ms >= shrunk_ms_ + lasts_ms) {
            bytes_.reset();
        }
        // A block that was proposed before the window shrank does not show the effect of that.
        if (now_ms < shrunk_ms_ + block.latency_ms) {
            return;
        }
        const std::uint64_t path_ms = std::max(block.latency_ms - block.delay_ms, queue_ms);
        const std::uint64_t intended_ms = std::max(idle_ms_ + queue_ms, path_ms / 2);
        if (block.delay_ms > intended_ms + path_ms) {
            congested(block, now_ms);
        } else if (bytes_ && smoothed_ms_ < intended_ms && 2 * block.ahead >= *bytes_) {
            // The blocks of one window together add what the line would carry in the unused part of the intended delay.
            *bytes_ += block.bytes * (intended_ms - smoothed_ms_) / (path_ms + smoothed_ms_);
        }
    }

 private:
    // The intended wait for the uplink. With a shorter one, the line runs dry between two votes.
    static constexpr std::uint64_t queue_ms = 45;
    // Until the connections have carried this many times the bytes in flight, a delay may be due to TCP's slow start.
    static constexpr std::uint64_t slow_start_windows = 3;

    void congested(const Sample& block, std::uint64_t now_ms) {
        if (bytes_ == bytes_min) {
            idle_ms_ = block.delay_ms;  // The smallest window did not help, so the delay has another cause.
        } else if (block.ahead > bytes_min && prepared_bytes_ >= slow_start_windows * block.ahead) {
            bytes_ = std::max(bytes_min, std::min(bytes_.value_or(block.ahead), block.ahead) * 3 / 4);
            shrunk_ms_ = now_ms;
        }
    }

    std::optional<std::uint64_t> bytes_;
    std::uint64_t prepared_bytes_ = 0;
    // The delay without a queue. It starts from a guess, because a view may begin with a backlog.
    std::uint64_t idle_ms_ = 25;
    std::uint64_t smoothed_ms_ = 0, shrunk_ms_ = 0;
};

}  // namespace loyal::consensus
