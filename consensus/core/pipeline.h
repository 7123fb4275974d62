// Pipeline decides when the primary proposes a block although its previous one is not prepared yet (protocol rule B3).
//
// On a LAN it never does: the CPU and the disk are the limit, and waiting makes batches larger. Between distant
// replicas the round trip is the limit, so the primary spreads its window of blocks evenly over the time that one block
// takes. It also limits their bytes if its uplink is congested (uplink_window.h).
//
// There are two windows: the pipeline window (`setup_.window`) counts blocks, and the uplink window (`uplink_`) counts
// bytes. A proposed block is unsettled until settled() or executed() reports that a quorum has it.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/distances.h"
#include "consensus/core/envelope_pool.h"
#include "consensus/core/suspicion.h"
#include "consensus/core/uplink_window.h"
#include "consensus/working_quorum.h"

namespace loyal::consensus {

class Pipeline {
 public:
    Pipeline(const Setup& setup, const Distances& distances) : setup_(setup), distances_(distances) {}

    void proposed(const Header& header, Instant now) {
        LOYAL_ASSERT(in_flight_.empty() || in_flight_.back().height < header.height,
                     "a primary must propose only one block per view and height");
        unsettled_bytes_ += header.body_bytes;
        in_flight_.push_back({header.height, now, header.body_bytes, unsettled_bytes_, header.envelopes == 1});
        if (header.body_bytes >= UplinkWindow::bytes_min && distances_.is_wide_area()) {
            sending_until_ = std::max(sending_until_,
                                      now.tick + setup_.ticks_of(header.body_bytes / distances_.lowest_bytes_per_ms()));
        }
    }
    // Returns true if a large block may still be leaving for some peer, even though a quorum has prepared it (W2).
    [[nodiscard]] bool may_be_sending(Instant now) const { return now.tick < sending_until_; }
    // Records a peer's prepare vote for the blocks up to `height`. All copies of a block wait for the same uplink, so
    // the shortest delay among a quorum's votes counts. One voter is correct, so Byzantine peers cannot raise that
    // minimum. A vote's delay is the time from proposal to vote, minus the peer's shortest round trip.
    void voted(ReplicaIndex peer, Height height, Instant now) {
        if (in_flight_.empty() || !limits_bytes()) {
            return;
        }
        // A standing queue inflates even the shortest recent round trip, so this keeps the shortest of the view.
        std::uint64_t& round_trip_ms = round_trips_ms_.try_emplace(peer, UINT64_MAX).first->second;
        if (distances_.of(peer).has_round_trip()) {
            round_trip_ms = std::min(round_trip_ms, distances_.of(peer).least_us() / 1'000);
        }
        const ReplicaBits bit = bit_of(peer.value);
        for (Proposed& block : in_flight_) {
            if (block.height > height || (block.voters & bit) != 0) {
                continue;
            }
            const std::uint64_t latency_ms = setup_.elapsed_ms(block.at, now);
            const std::uint64_t delay_ms = latency_ms - std::min(latency_ms, round_trip_ms);
            block.delay_ms = std::min(block.delay_ms, delay_ms);
            block.longest_delay_ms = std::max(block.longest_delay_ms, delay_ms);
            block.voters |= bit;
            if (static_cast<std::size_t>(std::popcount(block.voters)) + 1 == setup_.quorum.q) {
                uplink_.prepared({block.unsettled_bytes, block.bytes_ahead, latency_ms,
                                  std::min(block.delay_ms, latency_ms), block.longest_delay_ms},
                                 setup_.ms_of(now.tick));
            }
        }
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
        round_trips_ms_.clear();
        uplink_ = {};
        unsettled_bytes_ = 0;
    }

    // Returns the size of the proposed blocks that a quorum has not prepared yet.
    [[nodiscard]] std::uint64_t unsettled_bytes() const { return unsettled_bytes_; }

    // Returns the size up to which the next block may be filled. A block gets at most half of the uplink window, unless
    // the pipeline window is one block: if one block took it all, the uplink would idle during the votes.
    [[nodiscard]] std::uint64_t block_bytes_target() const {
        const std::uint64_t window = limits_bytes() ? uplink_.bytes().value_or(UINT64_MAX) : UINT64_MAX;
        return std::min<std::uint64_t>({free_bytes(), window / (setup_.window > 1 ? 2 : 1), limits::body_bytes_target});
    }

    // Returns true if the primary may propose now although its previous block is unsettled. That needs a wide-area
    // network and spare uplink capacity, and one of: less than a quarter of the pipeline window is in use, the even gap
    // between proposals has passed, or a full batch is waiting.
    [[nodiscard]] bool may_run_ahead(const EnvelopePool& pool, Instant now) const {
        if (!distances_.is_wide_area() || in_flight_.empty() || !setup_.rules.has("B3")) {
            return false;
        }
        // More data than the network has recently delivered in two round trips would only wait in the send queues.
        const std::uint64_t two_trips = setup_.ticks_of(2 * distances_.quorum_ms());
        const std::uint64_t delivered = settled_bytes_.since(now.tick - std::min(now.tick, two_trips));
        if (unsettled_bytes_ > limits::body_bytes_target + delivered || free_bytes() == 0) {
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
        std::uint64_t bytes_ahead = 0;  // The size of all unsettled blocks right after this one was proposed.
        bool is_indivisible = false;    // True if the block has a single envelope.
        ReplicaBits voters = 0;
        std::uint64_t delay_ms = UINT64_MAX, longest_delay_ms = 0;
    };
    [[nodiscard]] bool limits_bytes() const { return distances_.is_wide_area() && setup_.rules.has("B3-bytes"); }
    // Returns the unused part of the uplink window. One envelope occupies at most half of it, so that small requests
    // can follow a large value without waiting for its votes.
    [[nodiscard]] std::uint64_t free_bytes() const {
        const auto window = uplink_.bytes();
        if (!window || !limits_bytes()) {
            return UINT64_MAX;
        }
        std::uint64_t free = *window;
        for (const Proposed& block : in_flight_) {
            free -= std::min({free, block.unsettled_bytes, *window / (block.is_indivisible ? 2 : 1)});
        }
        return free;
    }
    void settle(Proposed& block, std::uint64_t tick) {
        LOYAL_ASSERT(unsettled_bytes_ >= block.unsettled_bytes, "a block must be settled only once");
        settled_bytes_.add(tick, block.unsettled_bytes);
        unsettled_bytes_ -= std::exchange(block.unsettled_bytes, 0);
    }

    const Setup& setup_;
    const Distances& distances_;
    std::deque<Proposed> in_flight_;  // This primary's blocks that it has not executed yet; at most one window.
    std::uint64_t unsettled_bytes_ = 0;
    LatelyAdded settled_bytes_;
    std::uint64_t sending_until_ = 0;  // A tick.
    UplinkWindow uplink_;
    std::map<ReplicaIndex, std::uint64_t> round_trips_ms_;
    Samples cycles_ms_{16};  // Recent times from proposing a block to executing it.
};

}  // namespace loyal::consensus
