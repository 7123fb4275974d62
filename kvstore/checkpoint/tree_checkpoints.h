// Checkpoints for state format 3. A tree commit at a checkpoint or snapshot keeps its root (kvstore/tree/tree_roots.h),
// so there is nothing to compute or copy. The background work consists of releasing old roots and freeing garbage.
#pragma once

#include <memory>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

// The state at a checkpoint or snapshot, which stays readable as long as the transaction.
struct KeptTree {
    std::unique_ptr<ReadTxn> txn;
    TreeRoot root;
};

// Checkpoints::open() calls this function for a state of format 3.
[[nodiscard]] Result<std::unique_ptr<Checkpoints>> open_tree_checkpoints(Store& state,
                                                                         const CheckpointOptions& options);

}  // namespace loyal::kvstore
