// StateScrubber reads and verifies every record in the state's store, a bounded number at a time, so that corruption is
// found before the record is needed (see Checkpoints::scrub).
#pragma once

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/format2/checkpoint_taker.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class StateScrubber {
 public:
    StateScrubber(Store& store, const Salt& salt, const CheckpointTaker& taker)
        : store_(store), salt_(salt), taker_(taker) {}

    [[nodiscard]] Result<Checkpoints::ScrubStep> step(std::size_t records_max);

 private:
    // Checks the record after `at_`. Returns false at the end of the table.
    [[nodiscard]] Result<bool> check_next(const ReadTxn& txn);
    [[nodiscard]] Result<bool> check_linked(const ReadTxn& txn, const RootedTable& rooted);
    [[nodiscard]] Result<bool> check_plain(const ReadTxn& txn, TableIndex table);
    // Checks the record against its Merkle leaf, unless the record has changed since the newest checkpoint.
    [[nodiscard]] Result<void> check_leaf(const ReadTxn& txn, const RootedTable& rooted,
                                          const LinkedEntry& entry) const;
    // Moves past a corrupt record, or on to the next table if that is impossible.
    [[nodiscard]] Result<void> skip(const ReadTxn& txn);
    [[nodiscard]] TableIndex table() const;

    Store& store_;
    Salt salt_;
    const CheckpointTaker& taker_;
    std::size_t stage_ = 0;  // which table
    Bytes at_;               // the last key that was looked at
    consensus::Height complete_;
};

}  // namespace loyal::kvstore
