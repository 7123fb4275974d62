// Pipeline decides when the primary proposes a block although its previous one is not prepared yet (protocol rule B3).
//
// On a LAN it never does: the CPU and the disk are the limit, and waiting makes batches larger. Between distant
// replicas the round trip is the limit, so the primary spreads its window of blocks evenly over the time that one block
// takes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>

#include "base/limits.h"
#include "consensus/core/distances.h"
#include "consensus/core/envelope_pool.h"
#include "consensus/core/suspicion.h"

namespace loyal::consensus {

class Pipeline {
 public:
    Pipeline(const Setup& setup, const Distances& distances) : setup_(setup), distances_(distances) {}

    void proposed(const Header& header, Instant now) {
        in_flight_.push_back({header.height, now, header.body_bytes});
        unsettled_bytes_ += header.body_bytes;
    }
    // Records that a quorum has received the blocks up to `height`.
    void settled(Height height, std::uint64_t tick) {
        for (Proposed& block : in_flight_) {
            if (block.height <= height) {
                settle(block, tick);
            }
        }
    }
    void executed(Height height, Instant now) {
        for (; !in_flight_.empty() && in_flight_.front().height <= height; in_flight_.pop_front()) {
            settle(in_flight_.front(), now.tick);
            cycles_ms_.add(setup_.elapsed_ms(in_flight_.front().at, now));
        }
    }
    // Forgets the blocks of the previous view.
    void clear() {
        in_flight_.clear();
        unsettled_bytes_ = 0;
    }

    // Returns the size of the proposed blocks that a quorum has not prepared yet.
    [[nodiscard]] std::uint64_t unsettled_bytes() const { return unsettled_bytes_; }

    [[nodiscard]] bool may_run_ahead(const EnvelopePool& pool, Instant now) const {
        if (!distances_.is_wide_area() || in_flight_.empty() || !setup_.rules.has("B3")) {
            return false;
        }
        // More data than the network has recently delivered in two round trips would only wait in the send queues.
        const std::uint64_t two_trips = setup_.ticks_of(2 * distances_.quorum_ms());
        const std::uint64_t delivered = settled_bytes_.since(now.tick - std::min(now.tick, two_trips));
        if (unsettled_bytes_ > limits::body_bytes_target + delivered) {
            return false;
        }
        // The core may not run again until its next tick, so it proposes up to half a tick early.
        const auto cycle_ms = std::max(static_cast<std::uint64_t>(cycles_ms_.mean()), distances_.quorum_ms());
        const std::uint64_t gap_ms = cycle_ms / setup_.window;
        const std::uint64_t early_ms = std::min(setup_.options.tick_ms / 2, gap_ms / 4);
        return 4 * in_flight_.size() < setup_.window ||
               setup_.elapsed_ms(in_flight_.back().at, now) + early_ms >= gap_ms || pool.has_full_batch();
    }

 private:
    struct Proposed {
        Height height;
        Instant at;
        std::uint64_t unsettled_bytes = 0;
    };
    void settle(Proposed& block, std::uint64_t tick) {
        settled_bytes_.add(tick, block.unsettled_bytes);
        unsettled_bytes_ -= std::exchange(block.unsettled_bytes, 0);
    }

    const Setup& setup_;
    const Distances& distances_;
    std::deque<Proposed> in_flight_;  // This primary's blocks that it has not executed yet; at most one window.
    std::uint64_t unsettled_bytes_ = 0;
    LatelyAdded settled_bytes_;
    Samples cycles_ms_{16};  // Recent times from proposing a block to executing it.
};

}  // namespace loyal::consensus
