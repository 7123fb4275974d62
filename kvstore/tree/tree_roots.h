// The only record of the table `tree_roots` names the current version of the state's tree, and the versions that are
// kept readable for checkpoints and snapshots. A tree commit takes effect when it rewrites this record.
//
//   "roots"  ->  (height u64 | revision u64 | next node u64 | node u64 | digest 32 | keys u64)* | checksum
//
// The first entry is the current version. The functions fail with Errc::corrupted or with the store's errors.
#pragma once

#include <vector>

#include "consensus/types.h"
#include "kvstore/operation/history.h"
#include "kvstore/tree/tree_node.h"

namespace loyal::kvstore {

struct TreeRoot {
    consensus::Height height;
    Revision revision;
    std::uint64_t next_node = 1;  // All nodes of this version of the tree have lower numbers.
    NodeRef node;
};

struct TreeRoots {
    TreeRoot current;
    std::vector<TreeRoot> kept;  // In ascending order of height.
};

// Returns the roots of the empty state if the store has never been written to.
[[nodiscard]] Result<TreeRoots> read_tree_roots(const ReadTxn& txn);
[[nodiscard]] Result<void> write_tree_roots(WriteTxn& txn, const TreeRoots& roots);
// Stops keeping the versions of the tree below `height`, so that collect_garbage() can free what only they need.
[[nodiscard]] Result<void> release_tree_roots(Store& store, consensus::Height height);

}  // namespace loyal::kvstore
