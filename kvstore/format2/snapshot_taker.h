// A snapshot is the state after a block that contains a SnapshotTake operation. It is kept readable while a backup
// reads it (protocol.md S7). Every correct replica executes that block, so all of them keep the same state. Checkpoints
// continue independently of snapshots. The work is divided as follows:
//
// - StateMachine freezes its in-memory changes at that block, and the transaction that writes them records the height.
//   After that, the first change to a record also saves its content at the snapshot in the table `pre`, under
//   snapshot_base(height), which keeps it apart from the checkpoints' entries.
// - SnapshotTaker computes the snapshot's Merkle tree from that of the newest checkpoint, by rehashing the buckets that
//   changed between the two. The tree is kept in memory only and is recomputed after a restart.
//
// A new snapshot replaces the previous one. Keeping a snapshot costs disk space for every record that changes
// afterwards, so an unused one is discarded after a while, and sooner when disk space is low. See checkpoints.h for
// threading and errors.
#pragma once

#include <chrono>
#include <optional>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/checkpoint_reader.h"
#include "kvstore/format2/checkpoint_taker.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class SnapshotTaker {
 public:
    // Both arguments must outlive this object.
    SnapshotTaker(Store& store, const CheckpointTaker& checkpoints) : store_(store), checkpoints_(checkpoints) {}

    // Does one bounded step of computing the newest snapshot's digests. No checkpoint may be computed until they are
    // complete. Returns false if there is nothing to do, or if a checkpoint goes first.
    [[nodiscard]] Result<bool> take(std::size_t records_max);
    // Does one bounded step of deleting an idle or replaced snapshot. Returns false if there is nothing to do.
    [[nodiscard]] Result<bool> forget(std::size_t records_max);

    [[nodiscard]] std::optional<Checkpoints::Snapshot> snapshot() const;
    // Returns null if there is no snapshot at that height, or its digests are incomplete.
    [[nodiscard]] const DigestTree* tree(consensus::Height snapshot) const {
        return whole_ && snapshot == height_ ? &tree_ : nullptr;
    }
    [[nodiscard]] CheckpointReader reader(const ReadTxn& txn) const;
    void note_served();
    // Call this when disk space is low. The snapshot is discarded if it has not been requested or read for `rest`.
    void save_disk_space(std::chrono::milliseconds rest);

 private:
    using Clock = std::chrono::steady_clock;
    void replace_by(consensus::Height height);
    [[nodiscard]] Result<bool> waits_for_checkpoint();
    [[nodiscard]] std::vector<consensus::Height> checkpoints_up_to_it() const;
    [[nodiscard]] Result<std::optional<Bucket>> next_changed(const ReadTxn& txn) const;
    [[nodiscard]] Result<bool> is_idle(const ReadTxn& txn);

    Store& store_;
    const CheckpointTaker& checkpoints_;
    consensus::Height height_;  // 0: none
    DigestTree tree_;
    bool begun_ = false;
    Bucket next_ = 0;  // the digests of the buckets below this one are up to date
    bool whole_ = false;
    std::optional<consensus::Height> checkpoint_above_;  // the checkpoint after this height goes first if it is due
    bool served_ = false;                                // requested since the last is_idle()
    consensus::Height served_at_;                        // the state's height when is_idle() last saw a request
    Clock::time_point served_time_;
    bool spared_ = false;
};

}  // namespace loyal::kvstore
