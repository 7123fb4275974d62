// CheckpointReader reads the state as it was at a checkpoint, within one transaction. The table `pre` holds the old
// contents (pre-images) of records that changed after each checkpoint. A record is looked up in `pre` under the
// requested checkpoint, then under each later one, and finally in the live table. Leaves come from the table `leaves`,
// which may reflect that checkpoint, a newer one, or a mix of two; any leaf that differs has a record in `pre`. Methods
// fail with Errc::corrupted or with the store's errors. The reader is not thread-safe and must not outlive the
// transaction.
//
// A snapshot (snapshot_taker.h) is read in the same way, but has its own section of `pre`. In that case `leaves` may
// reflect an earlier checkpoint, so the reader also applies the records that changed since that checkpoint.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "consensus/checkpoint_grid.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class CheckpointReader {
 public:
    // Reads the state at `checkpoint`. `complete` is the height in the store's meta record; pre-images are looked up
    // under every checkpoint from `checkpoint` up to that height.
    CheckpointReader(const ReadTxn& txn, consensus::Height checkpoint, consensus::Height complete,
                     const consensus::CheckpointGrid& grid);
    // Reads a snapshot. `below` lists the checkpoint heights from the newest computed one up to the snapshot's height.
    CheckpointReader(const ReadTxn& txn, consensus::Height snapshot_base, std::vector<consensus::Height> below)
        : txn_(txn), checkpoints_{snapshot_base}, below_(std::move(below)) {}

    // Returns the digest of the record's leaf `name`, or nullopt if the record did not exist at the checkpoint.
    [[nodiscard]] Result<std::optional<crypto::Digest>> leaf(const LeafName& name, StateTable table,
                                                             ByteView key) const;
    // Returns the record's content at the checkpoint. Fails with Errc::not_found if a full disk prevented saving it.
    [[nodiscard]] Result<std::optional<ByteView>> content(const LeafName& name, StateTable table, ByteView key) const;
    // The returned keys are valid as long as the transaction.
    [[nodiscard]] Result<BucketLeaves> leaves(Bucket bucket) const;
    // True if the record may have changed after the checkpoint.
    [[nodiscard]] Result<bool> changed_since(const LeafName& name) const;

 private:
    [[nodiscard]] Result<std::optional<PreRecord>> before(const LeafName& name) const;

    const ReadTxn& txn_;
    std::vector<consensus::Height> checkpoints_;  // this one and those above it, ascending
    std::vector<consensus::Height> below_;        // used only for a snapshot
};

}  // namespace loyal::kvstore
