// GapWitness remembers when this replica and its peers last saw an outage or stepped their clocks. From that, it
// chooses the marks of the replica's own blocks, and checks those of other primaries (consensus/gap_mark.h, protocol
// rule H8). It stores nothing on disk, so a restart counts as an outage.
//
// Only cluster feature version 8 has marks. LeaseTimer takes over once a cluster is upgraded from release 0.5.0.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "consensus/gap_mark.h"

namespace loyal::consensus {

class GapWitness {
 public:
    GapWitness(std::size_t members, std::size_t quorum, ReplicaIndex self)
        : quorum_(quorum), self_(self), reports_(members) {}

    // ---- Observations
    void clock(std::uint64_t wall_ms);
    // The next call of clock() passes the first reading after a step.
    void clock_stepped() { is_stepping_ = true; }
    void clock_gained(std::uint64_t gained_us);
    void peer_was_calm(ReplicaIndex peer, std::uint64_t since_ms, std::uint64_t until_ms);
    void outage() { disturbed_ms_ = now_ms_; }
    // `waits` is true if the replica is waiting for a commit or a new view, and `has_requests` if any are pooled.
    void tick(bool waits, bool has_requests);
    void committed();
    // `failed` is true if the view leaves a proposal uncommitted.
    void left_view(bool failed);
    // Returns the time from which this replica can witness a gap. It never depends on what the peers report about
    // theirs.
    [[nodiscard]] std::uint64_t calm_since_ms() const;

    // The block that the next gap follows, and what the state needs of that gap.
    struct Parent {
        Hlc hlc;
        bool is_timed = false;     // The state waits for some time, or the replica has not executed the block yet.
        bool is_deferred = false;  // The state relies on a witnessed gap.
    };

    // ---- On the primary
    [[nodiscard]] GapMark mark(const Parent& parent) const;
    void proposed(const Parent& parent, const Header& header);
    void request_tick() { tick_requested_ms_ = std::max(tick_requested_ms_, now_ms_); }
    // Returns true if the next block should not be deferred.
    [[nodiscard]] bool wants_tick(const Parent& parent) const;

    // ---- On a backup replica
    // Returns false if the block would count an outage or a step that this replica has seen, or if it
    // claims a witnessed gap that the reports of a quorum do not cover yet.
    [[nodiscard]] bool confirms(const Parent& parent, const Header& header) const;
    void accepted(const Parent& parent, const Header& header);
    // Returns true if the primary's blocks have left out too much time that this replica has witnessed.
    [[nodiscard]] bool is_time_withheld() const { return now_ms_ < complain_until_ms_; }

 private:
    struct Report {
        std::uint64_t since_ms = 0, until_ms = 0;  // On the peer's clock.
        std::uint64_t arrived_ms = 0;
        std::uint64_t ended_gap_ms = 0;  // When a report of this peer last asked for early blocks.
    };
    [[nodiscard]] bool is_recent(std::uint64_t time_ms) const {
        return now_ms_ <= time_ms + limits::interruption_ms_max;
    }
    // Returns true if this replica and the rest of a quorum were calm from `begin_ms` until shortly before `end_ms`.
    [[nodiscard]] bool is_witnessed(std::uint64_t begin_ms, std::uint64_t end_ms) const;

    std::size_t quorum_;
    ReplicaIndex self_;
    std::vector<Report> reports_;  // The last one from each peer.
    std::uint64_t now_ms_ = 0;
    std::uint64_t ticked_ms_ = 0;
    std::optional<std::uint64_t> waits_since_ms_;
    std::uint64_t disturbed_ms_ = 0;  // The end of the last outage, or the last step.
    std::uint64_t jumped_ms_ = 0;     // The last reading that was far from the previous tick, for whatever reason.
    // A gap that begins before the first time must be skipped in other primaries' blocks. One that begins before the
    // second time is skipped in this replica's own blocks.
    std::uint64_t require_skip_until_ms_ = 0, skip_until_ms_ = 0;
    std::uint64_t tick_requested_ms_ = 0;
    // What the clock has gained by slewing: since the last installment, and in installments that no block has skipped
    // yet.
    std::uint64_t gained_us_ = 0, to_skip_ms_ = 0;
    std::uint64_t gained_at_ms_ = 0;
    std::uint64_t withheld_ms_ = 0, complain_until_ms_ = 0;  // Both apply to the current view.
    std::size_t failed_views_ = 0;                           // Since the last commit.
    bool is_stepping_ = false;
};

}  // namespace loyal::consensus
