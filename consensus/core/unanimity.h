// Unanimity tracks whether all replicas are voting promptly (protocol.md N5 and N6).
//
// While all replicas vote promptly, their prepare votes commit a block in one round (a fast commit). The second round,
// for which a replica must first write the block's prepare certificate (its lock) to the log, is then not urgent. That
// log write is therefore deferred.
//
// When a replica is down or withholds its votes, the others fall back to writing each certificate immediately. They
// defer the writes again only after a run of consecutive fast commits. Each fallback doubles the required length of
// that run.
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/core/setup.h"

namespace loyal::consensus {

class Unanimity {
 public:
    explicit Unanimity(const Setup& setup) : setup_(setup) {}

    // Returns true if all replicas have been voting promptly, so that blocks are expected to commit in one round.
    // Writing their prepare certificates (locks) to the log can then be deferred.
    [[nodiscard]] bool expected() const { return expected_; }
    // A one-round commit needs the prepare votes of all replicas. This function checks whether the slowest replica's
    // votes take too long, and if so makes expected() false. `for_quorum` is the number of blocks that are waiting for
    // a quorum of prepare votes. `for_all` is the number of blocks that have a quorum and are waiting for the remaining
    // votes. Called each time the consensus core has processed a batch of inputs. `sync_ms` is the duration of a log
    // sync if the disk is slow, and otherwise 0.
    void look(std::uint64_t for_quorum, std::uint64_t for_all, std::uint64_t sync_ms, std::uint64_t tick);
    // Records a fast commit: a block was committed in one round, by the prepare votes of all replicas.
    void committed();
    void missed();  // Records a block that was committed before all replicas had voted for it.
    // Records that a peer sent a commit vote for a block that this replica had already committed in one round, by the
    // prepare votes of all replicas. That the peer needed a second round suggests that it is not receiving all prepare
    // votes.
    void overtaken();

 private:
    void stop_expecting();

    const Setup& setup_;
    bool expected_ = false;
    std::uint64_t run_ = 0;  // Number of consecutive blocks that were committed in one round (fast commits).
    // Number of consecutive one-round commits that this replica must see before it assumes that the next blocks will
    // also commit in one round.
    std::uint64_t needed_ = 8;
    std::optional<std::uint64_t> waiting_since_;
    std::uint64_t last_tick_ = 0;
    // Estimate of the time wasted in waiting for the slowest replica's prepare vote, in ticks. Once a block has a
    // quorum of prepare votes, the remaining votes may take twice as long as the quorum did. Only waiting beyond that
    // counts as wasted.
    std::uint64_t lost_ = 0;
    // A score that estimates whether peers are failing to receive some prepare votes. It rises by 2 when this replica
    // commits a block in one round but peers start a second round (the commit phase) for it. It falls by 1 with each
    // one-round commit. If it gets too high, this replica stops expecting one-round commits.
    std::uint64_t overtaken_ = 0;
};

}  // namespace loyal::consensus
