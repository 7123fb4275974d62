// CheckpointTaker computes the Merkle root of the next checkpoint in bounded steps. It goes bucket by bucket through
// the records that changed since the previous checkpoint, which are listed in the table `pre`. Each step reads in one
// short transaction and writes in another. This is safe while the executor continues, because a record's content at a
// checkpoint never changes. The class also deletes data that no checkpoint needs any more. See checkpoints.h for
// threading and errors.
#pragma once

#include <map>
#include <set>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/checkpoint_reader.h"
#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class CheckpointTaker {
 public:
    CheckpointTaker(Store& store, CheckpointOptions options) : store_(store), options_(options) {}
    // Loads the stored progress. Fails with Errc::corrupted if the bucket digests do not hash to the kept roots.
    [[nodiscard]] Result<void> load();

    // Does one step. Returns false if there is nothing to do.
    [[nodiscard]] Result<bool> work(std::size_t records_max);
    void release_below(consensus::Height height);

    // Returns the kept checkpoints in ascending order. The first may be genesis.
    [[nodiscard]] const std::vector<StateRoot>& kept() const { return progress_.kept; }
    // Returns null if the checkpoint is not readable.
    [[nodiscard]] const DigestTree* tree(consensus::Height checkpoint) const;
    // Notes that the checkpoint is being fetched, so that it stays readable for a while after it is released.
    void note_served(consensus::Height checkpoint) { served_.insert(checkpoint); }
    [[nodiscard]] const consensus::CheckpointGrid& grid() const { return options_.grid; }
    // is_due() returns true if the next checkpoint can be computed or is being computed. looked_at() returns the bucket
    // that the computation has reached.
    [[nodiscard]] Result<bool> is_due() const;
    [[nodiscard]] Bucket looked_at() const { return progress_.next; }

 private:
    struct ChangedBucket {
        Bucket bucket = 0;
        crypto::Digest digest;
        Bytes leaves;  // checksummed
    };
    struct Step {
        std::vector<ChangedBucket> buckets;
        Bucket next = 0;  // the first bucket that was not looked at
        std::size_t records = 0;
    };
    [[nodiscard]] consensus::Height next_checkpoint() const { return options_.grid.after(progress_.newest().height); }
    [[nodiscard]] Result<void> take(std::size_t records_max);
    [[nodiscard]] Result<Step> read_step(std::size_t records_max) const;
    // Applies all changed records of one bucket to its leaves. `changed` must be at the first of those records.
    [[nodiscard]] Result<ChangedBucket> read_bucket(const ReadTxn& txn, const CheckpointReader& reader,
                                                    PreCursor& changed, std::size_t& records) const;
    [[nodiscard]] Result<void> write_step(const Step& step);
    [[nodiscard]] Result<void> count_changed(WriteTxn& txn, const Step& step, bool taken) const;
    [[nodiscard]] Result<bool> forget(std::size_t records_max);
    void hold(consensus::Height checkpoint);
    void let_go_of_held();
    // Returns the oldest checkpoint whose records in `pre` must be kept.
    [[nodiscard]] consensus::Height oldest_readable() const {
        return held_.empty() ? progress_.kept.front().height : held_.begin()->first;
    }

    Store& store_;
    CheckpointOptions options_;
    CheckpointProgress progress_;
    std::map<consensus::Height, DigestTree> trees_;  // for the kept checkpoints and the one being computed
    // Released checkpoints that are still being fetched. Their trees are only in memory, so a restart loses them.
    std::map<consensus::Height, DigestTree> held_;
    std::set<consensus::Height> served_;  // requested since the last checkpoint was begun
    bool released_ = false;               // the stored progress still names checkpoints that are not kept
};

}  // namespace loyal::kvstore
