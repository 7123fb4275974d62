// Core is the consensus state machine of one replica. It implements PBFT (OSDI'99) over a hash chain of blocks
// (protocol.md). In a view change, each replica reports only its highest prepare certificate (its "lock"), as in
// Jolteon (FC'22).
//
// Core is deterministic: it uses no I/O, clock, thread or random source, so the same state and input always produce the
// same effects. One thread drives it by calling step() for each input, and ends each batch of inputs with EndOfBatch.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "consensus/input_effect.h"
#include "consensus/quorum.h"
#include "consensus/timers.h"
#include "consensus/verifier.h"
#include "consensus/working_quorum.h"

namespace loyal::consensus {

// This replica's settings for an upgrade to a newer cluster feature version (protocol rule N2).
struct UpgradeStance {
    // The feature version that the data directory recorded at startup. The release that has this version can still
    // start on the directory, until the replica logs a block of a newer one. A new cluster's directories have the
    // newest.
    std::uint8_t directory_version = feature_version_newest;
    bool held = false;  // True if the operator has put the upgrade on hold.
    // The members that an upgrade does not wait for. The operator has chosen to proceed even if they are not ready.
    ReplicaBits without = 0;
};

struct Options : Timers {
    ReplicaIndex self;
    std::uint64_t tick_ms = 10;
    // The newest cluster feature version that this replica supports. The simulator and the tests lower it to
    // make the blocks of an older release.
    std::uint8_t feature_version = feature_version_newest;
    // The simulator and the tests lower this too, so that they cover activations (N2) in a release that has none.
    std::uint8_t oldest_made = feature_version_oldest_made;
    UpgradeStance upgrade = {};
    // The capacity of the pool of envelopes that wait to be ordered, all of which a client that is alone may use. Tests
    // lower it to fill the pool quickly.
    std::size_t pool_bytes_of_client = limits::envelope_pool_bytes_max;
    // Names of protocol rules to disable, so that a test can show that its scenario fails without the rule.
    std::vector<std::string> rules_off;

    // Returns the oldest feature version that this replica proposes, or accepts from a peer (N2).
    [[nodiscard]] std::uint8_t oldest_feature_version() const { return std::min(feature_version, oldest_made); }
    friend bool operator==(const Options&, const Options&) = delete;  // That of Timers would ignore the other fields.
};

// Failure-detector statistics that this replica has collected about one peer. They are estimates and can be wrong
// (Chandra and Toueg, JACM'96).
struct PeerSuspicion {
    double phi = 0;          // Phi accrual suspicion level for the peer's heartbeats (Hayashibara et al., SRDS'04).
    double interval_ms = 0;  // Exponentially weighted moving average of the peer's heartbeat interval.
    // 90th percentile of the ordering latency during the peer's last turn as primary.
    std::optional<double> order_latency_ms;
    std::uint64_t deposed = 0;  // Number of times this replica saw the peer replaced as primary after a timeout.
    // The smoothed round-trip time of the connection to the peer; nullopt if the peer has not responded recently.
    std::optional<double> round_trip_ms = {};
    // The rate at which large messages from the peer arrived; nullopt if there have been none.
    std::optional<std::uint64_t> bytes_per_s = {};
    // True if the peer's last turn as primary ended in a failure, so that its next turn is a trial (protocol rule L3).
    bool on_trial = false;
    // True if this replica will ask to skip the peer's next turn as primary (protocol rule L3).
    bool passed_over = false;
};

// A summary of the replica's protocol state that is cheap enough to read after every step.
struct CoreState {
    View entered;
    View promised;
    BlockRef prep;
    BlockRef committed;
    Height executed;
    Lock lock;
    ReplicaIndex primary;
    bool is_primary = false;      // True if this replica is the primary and is currently allowed to propose.
    bool in_view_change = false;  // True if this replica has sent VIEW-CHANGE and is waiting for NEW-VIEW.
    std::size_t pending_envelopes = 0;
    std::uint64_t view_changes = 0;
    std::uint64_t blocks_committed = 0;
    // True if this replica has stopped because a quorum certificate contradicts the blocks that it has committed.
    bool halted = false;
    std::string halt_reason;
    // True if this replica may have lost its record of the votes it sent. It then signs nothing and serves no reads
    // (docs/internals/protocol/recovery.md).
    bool amnesiac = false;
    std::string state_lost;    // The reason why the state is being fetched from peers; empty if the state is intact.
    Height stable_checkpoint;  // Height of the newest stable checkpoint, or 0 if there is none yet (protocol rule S4).

    // Why the local state is unusable, as a category. Meaningful only while the state is being fetched from peers.
    StateLoss state_loss = StateLoss::damaged;
};

struct FeatureVersionStatus {
    std::uint8_t newest = 0;    // The newest cluster feature version that this replica supports.
    std::uint8_t in_force = 0;  // The cluster feature version of the newest committed block.
    // While an upgrade is pending: the members that have not yet reported that they are ready for the new feature
    // version.
    ReplicaBits waits_for = 0;
};

// The replica's protocol state, failure-detector statistics and upgrade status, for status reports.
struct Status : CoreState {
    // Failure-detector statistics for each replica, by replica index. This replica's own entry holds only its latency.
    std::vector<PeerSuspicion> suspicion;
    // Current value of the adaptive timeout after which a primary that commits nothing is replaced.
    std::uint64_t progress_timeout_ms = 0;
    std::string last_time_out;  // Reason for this replica's most recent timeout; empty if there was none.
    FeatureVersionStatus feature_version = {};
};

// The block that this replica must execute before it may serve a linearizable read (protocol rule R2).
struct ReadTarget {
    BlockRef block;
    // The view in which `block` became the read's target. After a view change, the read needs a new target.
    View view;
};

class Core {
 public:
    // Keeps references to `verifier` and `signer`, which must outlive the core. The verifier is needed for
    // certificates, and for vote signatures whose verification was deferred.
    Core(const Options& options, const MessageVerifier& verifier, const crypto::Signer& signer,
         const Recovered& recovered);
    ~Core();
    Core(Core&&) noexcept;
    Core& operator=(Core&&) noexcept;

    // Must be the first call after construction. Emits the sends, executions and log writes that a start or restart
    // requires (protocol rules D2, D3).
    void start(Effects& out);
    void step(const Input& input, Effects& out);

    // ---- Evidence (docs/internals/protocol/evidence.md)
    // Loads the evidence that earlier runs wrote to the log, so that it is not reported twice. Call it before start().
    void remember(const std::vector<Evidence>& evidence);
    // Submits evidence against a faulty replica that was found outside the core, in a message that failed verification.
    // The core stores the evidence and reports it with an Accuse effect. It ignores evidence that is invalid, already
    // known, or beyond the storage limits.
    void accuse(const Evidence& evidence, Effects& out);
    // Reports the lowest height that the log holds, by which the core prices requests for blocks (rule N10).
    void log_begins_at(Height first);
    // Reports the size of the relays that still wait in the send queue for the primary (rule C2). Call it before each
    // Tick.
    void relays_queued(std::size_t bytes);
    // Reports how long this host takes to handle a request, in percent of the time that rule T7 assumes.
    void host_slowdown(std::uint64_t percent);

    // ---- The time of leases (rule H7)
    // Reports that requests are stuck before they reach the core, for example behind a stalled disk.
    void report_outage();
    // Makes a primary propose the deferred block early.
    void request_tick();
    // Returns true if the remaining times of the leases are out of date, because the next block is deferred.
    [[nodiscard]] bool is_lease_time_stale() const;

    // Returns the newest VOTE and VIEW-CHANGE received from `peer`, or nullopt if there is neither. They are sent back
    // to the peer, which can then detect whether it has lost its record of its votes.
    [[nodiscard]] std::optional<Echo> echo_for(ReplicaIndex peer) const;

    [[nodiscard]] CoreState state() const;
    [[nodiscard]] Status status() const;
    // Returns the age of the oldest client request that has not been executed yet, or nullopt if none is pending. Scans
    // all pending requests.
    [[nodiscard]] std::optional<std::uint64_t> oldest_request_ms() const;
    // Returns true if the replica may serve reads and accept requests (protocol rules A2, S1, S6). Its state must be
    // intact, it must have executed the blocks that its log marks as committed, and it must not have lost its record of
    // its votes.
    [[nodiscard]] bool serving() const;
    [[nodiscard]] ReadTarget read_target() const;
    // Returns true if the state is intact and `block` has been executed. A block too old to be in memory is judged by
    // its height alone.
    [[nodiscard]] bool is_executed(const BlockRef& block) const;
    // Asserts the core's safety invariants, which docs/internals/protocol/pitfalls.md lists as I1, I2 and I4 to I7.
    // Called after each step().
    void check_invariants() const;
    // Checks that peers and clients have not made any data structure grow beyond its limit. Returns a description of
    // such a structure, or null if there is none. Only tests and the simulator call this. It is not an assertion,
    // because remote input must never crash a replica.
    [[nodiscard]] const char* beyond_bounds() const;

 private:
    class Dispatcher;  // The implementation, defined in consensus/core/dispatcher.h.
    std::unique_ptr<Dispatcher> dispatcher_;
};

}  // namespace loyal::consensus
