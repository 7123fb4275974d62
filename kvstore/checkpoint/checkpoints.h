// Checkpoints provides the state's Merkle root at every checkpoint height, that is, every C blocks, and keeps the state
// at that height readable until it is no longer needed (protocol.md S2 to S4). Its data is in the same store as the
// state. Each state format has an implementation (linked_checkpoints.cpp, tree_checkpoints.h).
//
// Two checkpoints are kept: the newest stable one and its successor, which may be an extra checkpoint (S8). An older
// checkpoint that a peer is still fetching can stay readable for a few more intervals.
//
// Only the background thread may use this class, while the executor's threads use the same Store. Methods fail with
// Errc::disk_full, Errc::io, or Errc::corrupted, which means that this replica's state is corrupt and needs repair.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/checkpoint_grid.h"
#include "consensus/state_format.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

using consensus::StateFormat;
using consensus::StateFormats;
struct ClientRecord;
struct KeptTree;
struct PageRequest;
struct StateProof;

struct CheckpointOptions {
    Salt salt;
    consensus::CheckpointGrid grid = {};
    // When disk space is low, a snapshot is discarded if no client has requested or read it for this long.
    std::chrono::milliseconds snapshot_rest{10'000};
    StateFormats formats = {};
    // When a compaction needs its space, a snapshot of this age is discarded even if a backup is still reading it.
    std::chrono::milliseconds snapshot_age_max = std::chrono::hours(1);
};

// Fails with Errc::conflict if the state was created with another checkpoint interval than `options` has.
[[nodiscard]] Result<void> check_first_interval(const CheckpointOptions& options, std::uint64_t stored);
// Checks that a checkpoint at `height` can prove the requested keys, or the newest one if `height` is nullopt. Fails
// with Errc::unavailable if only a later checkpoint can, and otherwise with Errc::invalid_argument.
[[nodiscard]] Result<void> check_provable(const CheckpointOptions& options, std::optional<consensus::Height> height,
                                          const PageRequest& request);

class Checkpoints {
 public:
    // Loads the checkpoints from `state`, which must have the tables listed by StateMachine::state_tables() and must
    // outlive the returned object.
    [[nodiscard]] static Result<std::unique_ptr<Checkpoints>> open(Store& state, CheckpointOptions options);
    virtual ~Checkpoints() = default;

    // ---- Computing checkpoints
    // Does one bounded step, of about `records_max` records at most, toward computing the root of the next checkpoint
    // that the store has reached or toward deleting an old checkpoint. Returns false if there is nothing to do.
    [[nodiscard]] virtual Result<bool> work(std::size_t records_max) = 0;
    // Returns the checkpoints whose root is durable and whose state is readable, in ascending order. There are at most
    // two, and genesis (height 0) is not included.
    [[nodiscard]] virtual std::vector<StateRoot> roots() const = 0;
    // Reports that the checkpoint at `height` is stable. Returns immediately; later calls to work() gradually delete
    // the older checkpoints.
    virtual void release_below(consensus::Height height) = 0;

    // Describes the most recently requested snapshot (protocol rule S7). snapshot() returns nullopt if none is kept.
    struct Snapshot {
        StateRoot state;
        bool whole = false;  // True once the snapshot's root has been computed, so it can be served like a checkpoint.
        Bucket looked_at = 0;
    };
    [[nodiscard]] virtual std::optional<Snapshot> snapshot() const { return std::nullopt; }
    // Returns the newest snapshot, if state proofs can use it. Only format 3 supports this.
    [[nodiscard]] virtual std::optional<StateRoot> snapshot_for_proofs() const { return std::nullopt; }
    // Reports that a backup is reading the state at `height`. If that is a snapshot, later ones do not displace it.
    virtual void note_backup(consensus::Height /*height*/) { (void)snapshot(); }

    // Returns the root of the state at height 0, or nullopt once that state has been released.
    [[nodiscard]] virtual std::optional<crypto::Digest> genesis_root() const { return std::nullopt; }

    // ---- Reading the state at one of roots() or at the snapshot. These fail with Errc::not_found for any other
    // height.
    // Completes `proof`, which has only its root, for a request that has passed check_provable(). `reader` may read the
    // requested keys, and its permissions decide which boundary keys the proof reveals.
    [[nodiscard]] virtual Result<void> prove(const PageRequest& request, const ClientRecord& reader,
                                             StateProof& proof) const;
    [[nodiscard]] virtual StateFormat format_at(consensus::Height height) const = 0;
    // These two read format 3. tree() expects further reads, and keeps the checkpoint for a while after newer ones have
    // replaced it. peek_tree() does not.
    [[nodiscard]] virtual Result<KeptTree> tree(consensus::Height height) const;
    [[nodiscard]] virtual Result<KeptTree> peek_tree(consensus::Height height) const;
    // These three read format 2.
    [[nodiscard]] virtual Result<std::vector<crypto::Digest>> subtree(consensus::Height checkpoint,
                                                                      std::uint32_t /*index*/) const {
        return no_checkpoint(checkpoint);
    }
    [[nodiscard]] virtual Result<std::vector<Leaf>> leaves(consensus::Height checkpoint, Bucket) const {
        return no_checkpoint(checkpoint);
    }
    // Returns the records with the given leaf names, in that order, skipping names that do not exist. It stops before
    // exceeding `bytes_max`, but always includes the first record.
    [[nodiscard]] virtual Result<std::vector<StateRecord>> records(consensus::Height checkpoint,
                                                                   const std::vector<LeafName>& /*names*/,
                                                                   std::size_t /*bytes_max*/) const {
        return no_checkpoint(checkpoint);
    }

    // Returns unused disk space to the file system (Store::give_back_room), and lets an idle snapshot be discarded.
    [[nodiscard]] virtual Result<std::uint64_t> give_back_room() { return 0; }

    // Evicts the checkpoints, and the snapshots that no backup is reading, if they hold compacted values and that frees
    // at least `bytes_min` bytes. Each call does a bounded part of the measurement. Only format 3 supports this.
    [[nodiscard]] virtual Result<void> evict_for_compaction(std::uint64_t /*bytes_min*/) { return {}; }
    // Returns true if the state of that checkpoint has been evicted, so that only its root is left.
    [[nodiscard]] virtual bool is_evicted(consensus::Height /*checkpoint*/) const { return false; }

    // Returns true if the store can have rounds of erasure and garbage, which only format 3 has.
    [[nodiscard]] virtual bool supports_erasure() const { return false; }
    // Stops keeping the state below `height` for peers that are fetching it. A snapshot stays while it is being read,
    // unless `is_overdue` is set. Returns true once no such state is kept. Only format 3 supports this.
    [[nodiscard]] virtual Result<bool> evict_below(consensus::Height /*height*/, bool /*is_overdue*/) { return false; }

    // ---- Scrubbing
    // The result of one call to scrub(), which verifies up to `records_max` records, continuing where the previous call
    // stopped and starting over at the end. It checks each record's checksum, that no record is missing, and
    // that the records match the Merkle tree.
    struct ScrubStep {
        std::uint64_t records = 0;
        bool wrapped = false;               // True if this step reached the end of the store.
        std::optional<std::string> damage;  // A description of the corruption found, if any.
    };
    [[nodiscard]] virtual Result<ScrubStep> scrub(std::size_t records_max) = 0;

 protected:
    [[nodiscard]] static std::unexpected<Error> no_checkpoint(consensus::Height height);
};

// Checkpoints::open() calls this function for a state of format 2. It is defined in kvstore/format2/.
[[nodiscard]] Result<std::unique_ptr<Checkpoints>> open_linked_checkpoints(Store& state,
                                                                           const CheckpointOptions& options);

}  // namespace loyal::kvstore
