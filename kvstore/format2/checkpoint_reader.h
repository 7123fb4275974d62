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
    // `complete`: the height of the store's meta record.
    CheckpointReader(const ReadTxn& txn, consensus::Height checkpoint, consensus::Height complete,
                     const consensus::CheckpointGrid& grid);
    // Of a snapshot. `below`: the checkpoints from the newest one on that are not above it.
    CheckpointReader(const ReadTxn& txn, consensus::Height snapshot_base, std::vector<consensus::Height> below)
        : txn_(txn), checkpoints_{snapshot_base}, below_(std::move(below)) {}

    // The digest of its leaf; nothing: it was absent. `name` is the leaf's.
    [[nodiscard]] Result<std::optional<crypto::Digest>> leaf(const LeafName& name, StateTable table,
                                                             ByteView key) const;
    // What the record was. Errc::not_found: there was no room to keep it.
    [[nodiscard]] Result<std::optional<ByteView>> content(const LeafName& name, StateTable table, ByteView key) const;
    // Keys live as long as the transaction.
    [[nodiscard]] Result<BucketLeaves> leaves(Bucket bucket) const;
    // True if the record may have changed after the checkpoint.
    [[nodiscard]] Result<bool> changed_since(const LeafName& name) const;

 private:
    [[nodiscard]] Result<std::optional<PreRecord>> before(const LeafName& name) const;

    const ReadTxn& txn_;
    std::vector<consensus::Height> checkpoints_;  // this one and those above it, ascending
    std::vector<consensus::Height> below_;        // of a snapshot
};

}  // namespace loyal::kvstore
