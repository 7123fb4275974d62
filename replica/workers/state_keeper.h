// StateKeeper does the background thread's work on the key-value state (protocol rules S2 to S6). It takes checkpoints,
// serves their parts to peers and clients, and rereads the state to detect corruption (scrubbing). When the state is
// lost, it drives the state transfer (StateRecovery). It paces the steps by the clock, and StateUpkeep acts on their
// results. Every call does a bounded amount of work, except the step of a state transfer that merges the fetched
// records.
//
// Threading: all methods except status(), works() and chunk_arriving() must be called from one thread. The keeper reads
// the active state while other threads read and write it. A state that it is building is private to it until it
// delivers StateRebuilt.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/configuration.h"
#include "consensus/input_effect.h"
#include "consensus/membership.h"
#include "kvstore/checkpoint/snapshot_proof.h"
#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/state/reclaimer.h"
#include "replica/disk/state_directory.h"
#include "replica/state/state_recovery.h"
#include "replica/state/state_upkeep.h"
#include "replica/workers/proof_answers.h"
#include "replica/workers/scrub_pace.h"

namespace loyal::replica {

struct CheckpointTaken {
    kvstore::StateRoot root;
};
struct StateDamaged {
    std::string why;
};
struct RequestToPeer {
    consensus::ReplicaIndex to;
    consensus::StateRequest request;
};
struct AnswerPeer {
    consensus::ReplicaIndex to;
    consensus::StateChunk chunk;
};
// Progress of the newest state snapshot that a client requested for a backup. `looked_at` is the number of buckets
// (groups of records) hashed so far. `proof` is set, still unsigned, once the snapshot's root hash is known.
struct SnapshotNews {
    std::optional<kvstore::SnapshotProof> proof;
    std::uint32_t looked_at = 0;
};
// The response to a client's request for backup data or a proof. It holds one of the following:
// - a part of a checkpoint;
// - the certificate of the newest local checkpoint, or nullopt if there is none;
// - a state proof, or a part of one;
// - the progress of a snapshot;
// - the reply to an admin command.
struct AnswerClient {
    std::uint64_t link = 0;
    std::uint64_t nonce = 0;
    std::variant<consensus::StateChunk, std::optional<consensus::CheckpointProof>, Result<wire::StateProofAnswer>,
                 SnapshotNews, Result<std::string>>
        answer;
};
using KeeperEvent = std::variant<CheckpointTaken, StateDamaged, RequestToPeer, AnswerPeer, AnswerClient, StateRebuilt>;

// Progress and counters of checkpointing, corruption checks and state transfer, for `loyal status` and the metrics.
struct KeeperStatus : TransferStatus {
    // Number of state records that were reread to check for corruption (scrubbed), and number of completed passes over
    // the whole state.
    std::uint64_t records_scrubbed = 0, scrubs = 0;
    std::uint64_t damaged = 0;  // Number of times that the state was found corrupt.
    std::uint64_t parts_served = 0;
    consensus::Height checkpoint;        // Height of the newest checkpoint whose root hash has been computed.
    bool is_checkpoint_evicted = false;  // True if the oldest kept checkpoint, normally the stable one, is evicted.
    kvstore::ErasureRound erased;        // The last round of erasure that this replica has completed.
    std::optional<kvstore::ErasureRound> erasing;
};

struct KeeperOptions {
    StateSetup setup;
    consensus::ReplicaIndex self;
    std::size_t replicas = 0;
    consensus::ClusterContext context;
    consensus::Quorum quorum;
    // Returns whether a peer is connected. Called on the background thread.
    kvstore::FetchPeers::IsLinked is_linked = {};
    std::vector<std::size_t> earlier_quorums = {};  // The quorum size of each earlier epoch, indexed by epoch.
    // The permanent replica ID (member number) of each replica, by replica index.
    std::vector<consensus::MemberNumber> numbers = {};
};

class StateKeeper final : private RecoveryListener, private UpkeepListener {
 public:
    using Clock = std::chrono::steady_clock;
    // `log` must outlive this object. `notify` delivers the keeper's events, and is called on the keeper's thread.
    StateKeeper(KeeperOptions options, const kvstore::ConsensusLog& log, std::function<void(KeeperEvent)> notify);
    ~StateKeeper() override;

    // Sets the state store to maintain, identified by its generation number. `store` and `checkpoints` may be null if
    // that store is lost.
    void keep(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
              std::unique_ptr<kvstore::Checkpoints> checkpoints);
    // Marks the replica's key-value state as lost, which stops checkpointing. `kind` gives the cause. If the cause is
    // that the state differs from the one that a quorum certified, the keeper also stops serving its existing
    // checkpoints.
    void lost(consensus::StateLoss kind);
    void stable(consensus::Height height);
    void fetch(const consensus::FetchState& target);
    void serve(consensus::ReplicaIndex to, const consensus::StateRequest& request);
    // Produces a state proof, or a part of one. The caller must sign a statement about a gap, and the root hash in the
    // crash fault model, which has no certificates.
    void prove(std::uint64_t link, const ProofTask& task);
    // Serves a part of a checkpoint for a client's backup. If `request` is nullopt, serves the newest checkpoint's
    // certificate instead.
    void serve_client(std::uint64_t link, std::uint64_t nonce, const std::optional<consensus::StateRequest>& request);
    // Sends a client the status of the newest snapshot. Snapshots below height `from` are ignored.
    void send_snapshot_status(std::uint64_t link, std::uint64_t nonce, consensus::Height from);
    void chunk(consensus::ReplicaIndex from, const consensus::StateChunk& chunk);
    // Reports that a part of a large message has arrived from a peer. May be called from any thread.
    void chunk_arriving(consensus::ReplicaIndex from);
    // Returns some of the state file's free pages to the file system. Returns false if no space was released.
    // If `worth_evicting` is set, it evicts the checkpoints if they keep that many bytes of a compaction from being
    // freed.
    [[nodiscard]] bool release_disk_space(std::optional<std::uint64_t> worth_evicting = std::nullopt);
    // Returns true if a write to the active state has failed for lack of disk space since the last call.
    [[nodiscard]] bool take_space_shortage();
    // Returns the object that defragments and erases the active state, or null while there is no usable state.
    [[nodiscard]] kvstore::Reclaimer* reclaimer() {
        return upkeep_.usable() != nullptr ? &upkeep_.reclaimer() : nullptr;
    }
    // Returns the part of the state's file that holds records, or nullopt while there is no usable state.
    [[nodiscard]] std::optional<std::uint64_t> used_bytes() const;
    // Does one step of checkpointing, scrubbing or state transfer. Returns the latest time at which to call it again.
    [[nodiscard]] Clock::time_point step();

    // Returns the current progress and counters. May be called from any thread.
    [[nodiscard]] KeeperStatus status() const;
    // Returns a flag that is true while the keeper is creating or deleting a checkpoint and needs write access to the
    // store. Any thread may read it.
    [[nodiscard]] const std::atomic<bool>& works() const { return works_; }

 private:
    // Methods of the RecoveryListener interface, through which a state transfer sends requests and reports its
    // progress.
    void request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) override;
    void peer_dropped(const kvstore::DroppedPeer& dropped) override;
    void retrying(const Error& error) override;
    void rebuilt(StateRebuilt state) override;
    void progress(const std::string& line, bool is_warning) override;
    // Methods of the UpkeepListener interface.
    void root_ready(const kvstore::StateRoot& root) override;
    void damage_found(const std::string& why) override;
    void exit_with(const Error& error) override;
    void upkeep_failed(const Error& error) override;

    [[nodiscard]] consensus::StateChunk part_of(const consensus::StateRequest& request);
    [[nodiscard]] Result<kvstore::StateProof> newest_certified_root() const;
    [[nodiscard]] Result<kvstore::StateProof> newest_snapshot_root() const;
    [[nodiscard]] Result<wire::StateProofAnswer> proof_of(const ProofTask& task);
    [[nodiscard]] Clock::time_point recover(Clock::time_point now);
    [[nodiscard]] Clock::time_point take_and_scrub(Clock::time_point now);
    [[nodiscard]] Clock::time_point reclaim(Clock::time_point now);
    [[nodiscard]] ScrubPace::Step scrub();
    void note_progress();

    KeeperOptions options_;
    const kvstore::ConsensusLog& log_;
    std::function<void(KeeperEvent)> notify_;

    StateDirectory directory_;
    StateRecovery recovery_;
    StateUpkeep upkeep_;
    std::weak_ptr<kvstore::Store> store_;  // `recovery_` decides when the store is closed.
    Clock::time_point next_reclaim_;
    ScrubPace scrub_pace_;
    bool lacks_space_ = false;

    mutable std::mutex mutex_;
    KeeperStatus status_;
    std::atomic<bool> works_{false};
    // By replica index: whether chunk_arriving() has been called since the last step of the transfer.
    std::array<std::atomic<bool>, consensus::places_max> arriving_{};
};

}  // namespace loyal::replica
