// ClusterView holds what a Session knows about its cluster: which replicas are connected, which is the primary, the
// cluster's time, and which replicas are out of disk space. The view and time that one replica reports are only hints;
// the session relies on them only once f+1 replicas support them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cluster_clock.h"
#include "client/encryption/prefix_reports.h"
#include "client/replica_distances.h"
#include "client/replica_set.h"
#include "client/session_types.h"
#include "consensus/quorum.h"
#include "consensus/verifier.h"

namespace loyal::client {

// Advice for a client that reaches too few replicas to be sure that an honest one would report a membership change.
inline constexpr const char* stale_members_advice =
    "if the membership has changed, get a current cluster file with `loyal members export`";

// RollbackDetector notices that the whole cluster has returned to an earlier state, for example because all machines
// were restored from snapshots. The replicas cannot notice that themselves, because their states agree.
//
// A revision that f+1 replicas have confirmed is committed, so every linearizable read that begins afterwards sees at
// least that revision. A read is therefore compared only with what was confirmed before it began.
class RollbackDetector {
 public:
    // What was known when a read began.
    struct Floor {
        kvstore::Revision revision;
        std::uint64_t rollbacks = 0;
    };
    [[nodiscard]] Floor floor() const { return {confirmed_, rollbacks_.count}; }
    [[nodiscard]] const Rollbacks& rollbacks() const { return rollbacks_; }

    // Records a revision that f+1 replicas have reported.
    void confirm(kvstore::Revision revision) { confirmed_ = std::max(confirmed_, revision); }
    // Records the exact revision of a linearizable read. Returns true if it reveals a new rollback.
    bool check(const Floor& began, kvstore::Revision revision) {
        if (began.rollbacks != rollbacks_.count) {
            return false;  // The read may have seen either history.
        }
        if (revision >= began.revision) {
            confirm(revision);
            return false;
        }
        rollbacks_ = {rollbacks_.count + 1, confirmed_, revision};
        confirmed_ = revision;
        return true;
    }

 private:
    kvstore::Revision confirmed_;
    Rollbacks rollbacks_;
};

class ClusterView {
 public:
    ClusterView(const consensus::Membership& cluster, std::uint64_t probe_every_ms);
    ClusterView(const ClusterView&) = delete;  // Not copyable, because `distances` refers to `quorum`.
    ClusterView& operator=(const ClusterView&) = delete;

    const consensus::Membership& membership;
    consensus::Quorum quorum;
    ClusterClock clock;
    ReplicaDistances distances;
    RollbackDetector history;
    PrefixReports encrypted;

    // Resets the per-replica state after a membership change. All connections must be closed first.
    void enter_epoch();

    // Sets the current monotonic time. The session calls this for every event.
    void now_is(std::uint64_t now_ms) { now_ms_ = now_ms; }
    [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }

    void add(consensus::ReplicaIndex replica) { connected_ |= bit_of(replica); }
    void remove(consensus::ReplicaIndex replica);
    [[nodiscard]] ReplicaSet connected() const { return connected_; }
    [[nodiscard]] bool is_connected(consensus::ReplicaIndex replica) const {
        return (connected_ & bit_of(replica)) != 0;
    }
    // Returns a phrase for error messages, such as "3 of 4 replicas connected, 3 are needed".
    [[nodiscard]] std::string connection_text() const;

    void reported(consensus::ReplicaIndex from, consensus::View view, consensus::Hlc hlc);
    [[nodiscard]] std::optional<consensus::ReplicaIndex> primary() const { return primary_; }
    [[nodiscard]] consensus::View view() const { return view_; }
    // Returns true if f+1 replicas have reported view() or a later one.
    [[nodiscard]] bool is_view_confirmed() const { return view_confirmed_; }

    // Records proof that a quorum was working at the time `at_ms` or later.
    void quorum_worked(std::uint64_t at_ms) { quorum_ms_ = std::max(quorum_ms_.value_or(0), at_ms); }
    [[nodiscard]] std::optional<std::uint64_t> since_quorum_ms(std::uint64_t now_ms) const {
        if (!quorum_ms_ || count_of(connected_) < quorum.w) {
            return std::nullopt;
        }
        return std::max(now_ms, now_ms_) - *quorum_ms_;
    }

    // Which writes a replica accepts: all of them, only those that need no disk space (because its disk is nearly
    // full), or none.
    enum class Accepts : std::uint8_t { writes, deletes, nothing };
    void set_accepts(consensus::ReplicaIndex replica, Accepts what);
    [[nodiscard]] ReplicaSet full() const { return full_; }
    // Returns true if the cluster cannot accept writes because too many replicas report a full disk: the remaining
    // replicas are fewer than a quorum. False reports from up to f Byzantine replicas are not enough to cause this.
    [[nodiscard]] bool refuses_writes() const { return count_of(full_) > quorum.n - quorum.q; }
    [[nodiscard]] bool refuses_deletes() const { return count_of(refusing_deletes_) > quorum.n - quorum.q; }

 private:
    void guess_primary();

    std::uint64_t now_ms_ = 0;
    std::optional<std::uint64_t> quorum_ms_;
    ReplicaSet connected_ = 0;
    ReplicaSet full_ = 0;
    ReplicaSet refusing_deletes_ = 0;  // The replicas whose disk is so full that they reject even deletes.
    std::vector<std::optional<consensus::View>> views_;  // The view that each replica reported last, by replica index.
    consensus::View view_;
    bool view_confirmed_ = false;
    std::optional<consensus::ReplicaIndex> primary_;
};

}  // namespace loyal::client
