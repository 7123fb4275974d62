// Turnaround detects a primary that delays requests, within about a second (protocol rule T7).
//
// A backup replica relays a sample of the client requests to the primary, and measures the time until it accepts a
// proposal that contains them. That time is the primary's turnaround (Prime, DSN'08). A correct primary needs one
// round trip, and may first have to wait for a round of votes on its earlier blocks. The limit is therefore derived
// from the current round trips and voting times, which grow with the distance and the load, and not from a setting.
//
// Clients cannot inflate the measurement, because it starts at the relay, and because the time to transfer, verify and
// execute the blocks ahead of the request is deducted. So is that of the relays that a client made obsolete.
//
// Slow disks and slow votes (T8) excuse only the samples that they overlap. The timeouts remember a stall for much
// longer, because they must not expire during the next one. A sample is judged afterwards, when its stalls are known.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/core/distances.h"
#include "consensus/core/envelope_pool.h"
#include "consensus/core/suspicion.h"

namespace loyal::consensus {

class Turnaround {
 public:
    Turnaround(const Setup& setup, const Distances& distances)
        : setup_(setup), distances_(distances), usual_ms_(setup.quorum.n), best_work_(setup.quorum.n) {}

    // Records the previous primary's result, and starts measuring `primary`.
    void begin_turn(ReplicaIndex primary);
    // Starts timing an envelope that this replica has relayed to the primary. Samples that have left `pool` end.
    void relayed(const Envelope& envelope, const EnvelopePool& pool, Instant now);
    // Records a tick during which this replica's own executor or checkpoint would have held up any primary.
    void busy() { excused_us_ += setup_.options.tick_ms * 1'000; }
    // Records on every tick for how long this replica's oldest pending log write has been running.
    void syncing(std::uint64_t ms);

    // Scales the time that is deducted for verifying and handling requests, on the assumption that the primary's host
    // is as slow or as busy as this one.
    void host_slowdown(std::uint64_t percent);

    // The most time that a sample is allowed for this replica's disk, and for slow votes of any other cause (T8).
    struct Allowance {
        std::uint64_t disk_ms = 0, votes_ms = 0;
    };
    // Judges the samples that a newly accepted proposal contains. `on_trial` is true if the primary's last turn ended
    // in a timeout (L3).
    void accepted(const Block& block, const EnvelopePool& pool, bool on_trial, Allowance most, Instant now);
    void committed(Height height, Instant now);

    // Returns true if the primary has recently been found too slow.
    [[nodiscard]] bool is_slow(std::uint64_t tick) const { return tick < slow_until_tick_; }
    // Returns true, once, after a sample whose verdict depended on the transfer rate of the network.
    [[nodiscard]] bool take_needs_rates() { return std::exchange(needs_rates_, false); }

 private:
    struct Sample {
        crypto::Digest envelope;
        Instant relayed;
        // The values of the running totals of the same names when the envelope was relayed.
        std::uint64_t excused_us = 0, bytes = 0;
        // The longest log write and the longest voting time that the envelope may have waited for.
        std::uint64_t sync_ms = 0, voting_ms = 0;
    };
    struct Uncommitted {
        Height height;
        Instant accepted;
        std::uint64_t sync_ms = 0;  // The longest log write since then.
        bool is_measured = false;   // True if its voting time goes into `voting_ms_`. That is one block at a time.
    };
    [[nodiscard]] std::optional<std::uint64_t> usual_of_others_ms() const;
    void excuse_work(std::uint64_t usual_us) { excused_us_ += usual_us * slowdown_percent_ / 100; }
    void excuse_wasted_relays(const EnvelopePool& pool);
    void evaluate_sample(const Sample& sample, bool on_trial, Allowance most, Instant now);
    void charge(std::uint64_t waited_ms, std::uint64_t percent, bool on_trial, std::uint64_t tick);

    const Setup& setup_;
    const Distances& distances_;
    ReplicaIndex primary_;
    std::uint64_t slowdown_percent_ = 100;
    std::deque<Sample> open_;  // The relayed envelopes that are not proposed yet, oldest first.
    // Running totals: the time that no primary could have saved, and the size of the accepted blocks and wasted relays.
    std::uint64_t excused_us_ = 0, bytes_ = 0;
    std::optional<EnvelopePool::Wasted> wasted_;  // The pool's counts when they were last read in this turn.
    // The blocks of this turn that wait for votes, oldest first. A replica accepts at most one window of them (N3).
    std::deque<Uncommitted> uncommitted_;
    std::uint64_t last_voting_ms_ = 0;
    Samples voting_ms_{8};       // Recent times from accepting a block to committing it.
    Samples voting_sync_ms_{8};  // The longest log write during each of those times.
    Samples latencies_ms_{64};   // Recent turnaround plus voting times in this turn, after deductions.
    std::vector<std::optional<std::uint64_t>> usual_ms_;  // The median of those in each replica's last turn.
    LatelyAdded work_;                                    // Counts the accepted operations and KiB.
    std::uint64_t recent_work_ = 0;
    std::vector<std::uint64_t> best_work_;  // The highest `recent_work_` in each replica's latest turn.
    // A leaky bucket of the time during which the primary was seen to be slow, and the tick of its last update.
    std::uint64_t slow_ms_ = 0, charged_tick_ = 0;
    std::uint64_t slow_until_tick_ = 0;
    bool needs_rates_ = false;
};

}  // namespace loyal::consensus
