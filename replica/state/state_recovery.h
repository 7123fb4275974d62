// StateRecovery performs state transfer: it replaces a lost or outdated state with a certified checkpoint (protocol
// rule S6). It builds a new state store, called a generation, next to the active one. Records of the old state are
// reused if they verify, and the rest are fetched from peers. It then replays the log on the new state and installs it.
//
// A copy leaves the old state untouched and depends on none of its pages, so it is preferred. If the disk has no space
// for one, a state of format 3 is repaired in place instead, and keeps its generation. If that is not possible either,
// the transfer pauses before the disk is full, and continues when there is space.
//
// The class does no I/O and has no threads or clock: both loyald and the simulator drive it, through StateStorage and
// RecoveryListener. Its phases are:
//
//   none --fetch()--> fetching --> opening --> executing --> handed_over --install(), adopt()--> none
//                        ^            |            |
//                        +-------- waiting <-------+    after an error, or if a peer sent the wrong block header
//
// Threading: an object is used by one thread only, which in loyald is the background thread. The static functions run
// on the thread that owns the Node.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "consensus/input_effect.h"
#include "kvstore/transfer/serve_state.h"
#include "kvstore/transfer/state_fetcher.h"
#include "kvstore/transfer/tree_builder.h"
#include "replica/state/open_state.h"

namespace loyal::replica {

// Interface to the state stores on disk. Each store is identified by a generation number, which increases with every
// copy.
class StateStorage {
 public:
    virtual ~StateStorage() = default;
    // Opens the state store with this generation number, creating it if it does not exist. Each state transfer builds a
    // store with the next number.
    [[nodiscard]] virtual Result<std::shared_ptr<kvstore::Store>> open(std::uint64_t generation) = 0;
    [[nodiscard]] virtual Result<void> remove(std::uint64_t generation) = 0;
    // Makes the state store with this generation number the active one, which is opened after a restart. The change is
    // atomic, and durable on return.
    [[nodiscard]] virtual Result<void> activate(std::uint64_t generation) = 0;
    // Marks the state store with this generation number as lost, so that it is not used after a restart. The mark is
    // durable on return.
    [[nodiscard]] virtual Result<void> mark_lost(std::uint64_t generation, const consensus::StateLost& loss) = 0;
    // Deletes the state stores that are older than the active one, whose generation number is `active`. Also deletes
    // the marker that recorded an old store as lost. Failures are harmless, because a restart ignores these leftovers.
    virtual void remove_obsolete(std::uint64_t active) = 0;

    // Returns the free disk space beyond the margin that a transfer must leave. It is negative if the margin is in use.
    [[nodiscard]] virtual std::int64_t spare_bytes() = 0;
    // Returns the disk space that the state store with this generation number occupies, or 0 if it does not exist.
    [[nodiscard]] virtual std::uint64_t stored_bytes(std::uint64_t generation) = 0;
    // Prepares the active state store for a repair in place: checks that its pages can be written safely, and durably
    // marks it with `loss` unless it has a mark. Fails with Errc::corrupted if a page is corrupt. The store must not be
    // written during the call.
    [[nodiscard]] virtual Result<void> prepare_repair(std::uint64_t generation, const consensus::StateLost& loss) = 0;
};

// The result of a state transfer: a complete, verified state that has not been installed yet.
struct StateRebuilt {
    OpenState state;
    consensus::FetchState from;
};

// Receives the requests and events of a state transfer. It is called from inside StateRecovery's methods and must not
// call back into them.
class RecoveryListener {
 public:
    virtual ~RecoveryListener() = default;
    virtual void request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) = 0;
    // Reports that a peer sent data that failed verification. The peer is not used again in this transfer.
    virtual void peer_dropped(const kvstore::DroppedPeer& dropped) = 0;
    // Reports that the transfer attempt failed. The next attempt starts after RecoveryOptions::retry_ms, or after up to
    // eight times as long if the disk keeps being full.
    virtual void retrying(const Error& error) = 0;
    // Delivers the newly built state, which the caller must pass to StateRecovery::install(). By the time of this call,
    // StateRecovery has stopped reading the state that is being replaced.
    virtual void rebuilt(StateRebuilt rebuilt) = 0;
    // Delivers a progress line for the replica's log, in the form "event=NAME key=value ...".
    virtual void progress(const std::string& line, bool is_warning) = 0;
};

struct RecoveryOptions {
    StateOptions state;
    consensus::ClusterContext context;
    consensus::ReplicaIndex self;
    // Number of replicas that the state can be fetched from: the current members, plus those that the last membership
    // change removed.
    std::size_t sources = 0;
    kvstore::FetchPeers::IsLinked is_linked = {};
    kvstore::FetchPeerLimits peers = {};
    kvstore::TreeBuilderLimits tree_limits = {};
    std::uint64_t retry_ms = 2'000;
    // Observes the blocks that are replayed on the new state before it is installed. May be null.
    ExecutionWitness* replay_witness = nullptr;
};

enum class TransferPhase : std::uint8_t { none, fetching, opening, executing, waiting, handed_over };

struct TransferStatus {
    bool transferring = false;
    TransferPhase phase = TransferPhase::none;
    consensus::Height target;         // Height of the checkpoint that is being fetched.
    kvstore::FetchProgress progress;  // Progress of the current transfer, or of the last one if none is running.
    std::uint64_t transfers = 0;
    std::uint64_t peers_dropped = 0;
    bool in_place = false;  // True if the transfer repairs the active store instead of building a copy.
    // An estimate of the disk space that must be freed before the transfer can finish, or 0 if it seems to fit.
    std::uint64_t missing_bytes = 0;
    bool has_no_source = false;  // True if no connected peer has the checkpoint.
    std::string error;           // Why the last attempt failed, while the next one has not begun.
};

class StateRecovery {
 public:
    // All references must outlive this object.
    StateRecovery(RecoveryOptions options, const kvstore::ConsensusLog& log, StateStorage& storage,
                  RecoveryListener& listener);

    // ---- Methods that manage the state store that the replica is currently using
    // Sets the state store that the replica is using, identified by its generation number. Call it at startup and after
    // install(). `store` and `checkpoints` are null if they cannot be opened.
    void adopt(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
               std::unique_ptr<kvstore::Checkpoints> checkpoints);
    // Reports that the state is lost. From this call until adopt(), the caller must not write to the active store.
    void lose(consensus::StateLoss kind);
    [[nodiscard]] bool lost() const { return lost_; }
    // Returns the active state's checkpoints for maintenance (creating, deleting and scrubbing them), or null once the
    // state is lost.
    [[nodiscard]] kvstore::Checkpoints* maintained() const { return lost_ ? nullptr : checkpoints_.get(); }
    // Returns the checkpoints that may be served to peers and clients, or null once the state has diverged from the
    // cluster's.
    [[nodiscard]] kvstore::Checkpoints* servable() const { return diverged_ ? nullptr : checkpoints_.get(); }
    [[nodiscard]] const kvstore::ConsensusLog& log() const { return log_; }
    [[nodiscard]] kvstore::ServedPart serve(const consensus::StateRequest& request) const;

    // ---- Running a state transfer. In these methods, `now_ms` is monotonic time.
    // Starts a state transfer to the checkpoint `target`, or switches the running transfer to it. The replica's
    // existing state is treated as lost from then on.
    void fetch(const consensus::FetchState& target, std::uint64_t now_ms);
    void receive(consensus::ReplicaIndex from, const consensus::StateChunk& chunk, std::uint64_t now_ms);
    // Reports that a part of a large message has arrived from a peer, whose requests therefore do not time out yet.
    void arriving(consensus::ReplicaIndex from, std::uint64_t now_ms);
    // Milliseconds until step() should be called again, or nullopt if there is nothing to do until the next fetch().
    using Delay = std::optional<std::uint64_t>;
    // Does a bounded amount of state transfer work. In the fetching phase, it keeps working as long as the callback
    // `has_time` returns true. An error means that a disk write failed, and the process must exit.
    [[nodiscard]] Result<Delay> step(std::uint64_t now_ms, const std::function<bool()>& has_time);
    [[nodiscard]] TransferStatus status() const;

    // ---- Steps of a state transfer that write to disk and must be safe against a crash at any point
    // Durably marks a lost state so that it is not used after a restart. A state that merely fell behind is still
    // correct, and is not marked.
    [[nodiscard]] static Result<void> record_loss(StateStorage& storage, std::uint64_t generation,
                                                  const consensus::StateLost& loss);
    // Replaces the replica's current state, `active`, with the one that a state transfer has built. Returns the
    // recovered consensus state to pass to Node::restart(). No log write may be pending, and `active` must not be in
    // use. After an error the process must exit; the data on disk is safe to restart from.
    [[nodiscard]] static Result<consensus::Recovered> install(StateRebuilt rebuilt, OpenState& active,
                                                              kvstore::ConsensusLog& log, StateStorage& storage,
                                                              ExecutionWitness* witness);

 private:
    // What to do with the partly built state after a failed attempt.
    enum class Leftover : std::uint8_t { keep, remove };

    [[nodiscard]] kvstore::StateRoot root_of(const consensus::FetchState& target) const;
    [[nodiscard]] bool can_fetch_in_place() const {
        return kvstore::StateFetcher::can_fetch_in_place(options_.state.checkpoints, target_->checkpoint.height);
    }
    void begin();
    [[nodiscard]] bool may_switch_to_repair();
    [[nodiscard]] Result<void> switch_to_repair();
    [[nodiscard]] Result<void> open_next(bool is_empty);
    [[nodiscard]] Result<void> start_fetcher(const kvstore::StateRoot& wanted);
    [[nodiscard]] std::uint64_t estimate_bytes_left();
    [[nodiscard]] bool has_space();
    [[nodiscard]] Delay wait_for_space();
    void note_shortage();
    [[nodiscard]] Result<Delay> fetch_step(const std::function<bool()>& has_time);
    void follow_fetcher();
    void check_header();
    [[nodiscard]] Result<void> replay_step();
    void end_fetch();
    void close_next();
    void retry_later(const Error& error, Leftover leftover);
    [[nodiscard]] Result<void> build_failed(const Error& error);
    void report(const char* event, const std::string& details, bool is_warning = false);

    const RecoveryOptions options_;
    const kvstore::ConsensusLog& log_;
    StateStorage& storage_;
    RecoveryListener& listener_;
    std::uint64_t now_ms_ = 0;

    std::uint64_t generation_ = first_generation;
    std::shared_ptr<kvstore::Store> store_;
    std::unique_ptr<kvstore::Checkpoints> checkpoints_;
    bool lost_ = false;
    bool diverged_ = false;
    bool is_released_ = false;  // True once lose() has been called, so that nothing else writes to `store_`.
    // A repair in place is given up after it has run into corruption this many times.
    static constexpr unsigned repair_attempts = 3;
    unsigned repairs_left_ = repair_attempts;
    unsigned full_disk_failures_ = 0;  // The number of attempts that have failed with Errc::disk_full.
    bool is_paused_ = false;           // True while the transfer waits for disk space.

    TransferStatus status_;
    std::optional<consensus::FetchState> target_;
    // A checkpoint that was requested while a state transfer to an older checkpoint was running. The transfer may
    // switch to it while fetching. If the transfer fails first, the retry fetches this checkpoint.
    std::optional<consensus::FetchState> newer_;
    // The time at which to retry a failed transfer. If it is nullopt, the transfer waits for the next call to fetch().
    std::optional<std::uint64_t> retry_at_ms_;
    OpenState next_;
    std::unique_ptr<kvstore::StateFetcher> fetch_;
    bool stale_reported_ = false;
};

}  // namespace loyal::replica
