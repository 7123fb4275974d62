// ProposalFlow tracks the proposals that arrive from the primary of the current view, so that a backup replica does not
// fetch a block that is already in transit (protocol rule N10). Times are in milliseconds since the core started.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>

#include "base/limits.h"
#include "consensus/types.h"

namespace loyal::consensus {

class ProposalFlow {
 public:
    // Records a complete proposal.
    void proposed(Height height, std::uint64_t now_ms) {
        proposed_ms_ = now_ms;
        if (height > newest_) {
            newest_ = height;
            arrived_bytes_.reset();
            completed();
        }
    }
    // Records that the message to which the last chunks belonged is complete.
    void completed() { flows_until_ms_ = 0; }
    // Records a chunk of a large proposal, or its announcement if `bytes` is 0. The first call extends the wait for the
    // proposal by `slack_ms`, and each chunk by its transfer time at `bytes_per_ms`, so a trickle soon falls behind.
    // Each doubling of the size adds a round trip, for TCP slow start.
    void receives(std::uint64_t bytes, std::uint64_t bytes_per_ms, std::uint64_t slack_ms, std::uint64_t round_trip_ms,
                  std::uint64_t now_ms) {
        if (!arrived_bytes_ || now_ms > chunk_ms_ + slack_ms + pause_ms_max) {
            arrived_bytes_ = 0;
            due_us_ = std::max(due_us_, (now_ms + slack_ms) * 1'000);
        }
        chunk_ms_ = now_ms;
        flows_until_ms_ = bytes == 0 ? flows_until_ms_ : now_ms + slack_ms + pause_ms_max;
        const std::uint64_t before = doublings(*arrived_bytes_);
        *arrived_bytes_ += std::min<std::uint64_t>(bytes, limits::frame_bytes_max);
        if (*arrived_bytes_ <= limits::frame_bytes_max) {
            const std::uint64_t earned_us =
                bytes * 1'000 / bytes_per_ms + (doublings(*arrived_bytes_) - before) * round_trip_ms * 1'000;
            due_us_ = std::min(due_us_ + earned_us, (now_ms + slack_ms + pause_ms_max) * 1'000);
        }
    }

    // Returns the height of the newest proposal. Proposals arrive in order, so a lower one that is missing is lost.
    [[nodiscard]] Height newest() const { return newest_; }
    [[nodiscard]] bool proposed_within(std::uint64_t span_ms, std::uint64_t now_ms) const {
        return proposed_ms_ && now_ms - *proposed_ms_ < span_ms;
    }
    // Returns true if a large proposal is arriving as fast as can be expected, or is being verified.
    [[nodiscard]] bool is_arriving(std::uint64_t now_ms) const { return now_ms * 1'000 < due_us_; }
    // Returns true if chunks of a proposal are arriving, however slowly.
    [[nodiscard]] bool has_chunks(std::uint64_t now_ms) const { return now_ms < flows_until_ms_; }
    // Returns the number of round trips that TCP slow start needs for `bytes`.
    [[nodiscard]] static std::uint64_t doublings(std::uint64_t bytes) {
        return std::uint64_t{64} - static_cast<std::uint64_t>(std::countl_zero(bytes / initial_window_bytes));
    }

 private:
    static constexpr std::uint64_t initial_window_bytes = 14'000;
    // The time that verifying the largest block may take.
    static constexpr std::uint64_t pause_ms_max = limits::body_bytes_max / limits::bytes_per_ms_min;

    Height newest_;
    std::optional<std::uint64_t> proposed_ms_;
    std::optional<std::uint64_t> arrived_bytes_;  // The size of the chunks since the newest proposal, if any.
    std::uint64_t chunk_ms_ = 0, flows_until_ms_ = 0;
    std::uint64_t due_us_ = 0;
};

}  // namespace loyal::consensus
