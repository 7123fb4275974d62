// The record "roots" of the table `tree_roots` names the current version of the state's tree, and the versions that are
// kept readable for checkpoints and snapshots. A tree commit takes effect when it rewrites this record.
//
//   "roots"  ->  phase u8 | interval u64 | (height u64 | revision u64 | next node u64 | node u64 | digest 32 | keys u64
//                | records u64 | flags u8)* | checksum
//   "provisional"  ->  (node u64)* | checksum
//
// The first entry of "roots" is the current version. The record "provisional" exists only while that version has
// provisional nodes. The functions fail with Errc::corrupted or with the store's errors.
#pragma once

#include <functional>
#include <vector>

#include "consensus/checkpoint_grid.h"
#include "consensus/types.h"
#include "kvstore/operation/history.h"
#include "kvstore/tree/tree_node.h"

namespace loyal::kvstore {

struct TreeRoot {
    consensus::Height height;
    Revision revision;
    std::uint64_t next_node = 1;  // All nodes of this version of the tree have lower numbers.
    NodeRef node;
    bool is_snapshot = false;  // True if the block at this height requested a snapshot.
    // True if the tree's garbage was freed for lack of disk space, so that only its digest is still valid.
    bool is_evicted = false;
    bool is_extra_checkpoint = false;  // True if execution took an extra checkpoint here (protocol rule S8).
    // True if the tree has provisional nodes, so that its digest is not the state root. A kept tree never has any.
    bool is_provisional = false;

    // Returns true if this kept root is a checkpoint. The root that a state transfer installs has no flags.
    [[nodiscard]] bool is_checkpoint(const consensus::CheckpointGrid& grid) const {
        return grid.has(height) || is_extra_checkpoint || (grid.any() && !is_snapshot);
    }
};

enum class TreePhase : std::uint8_t {
    normal = 0,
    // A state transfer is filling the store. `current` holds only the target's height and the next node number.
    transferring = 1,
    converted = 2,  // The tables of format 2 still hold checkpoints from before the conversion.
};

struct TreeRoots {
    TreeRoot current;
    std::vector<TreeRoot> kept;  // In ascending order of height.
    TreePhase phase = TreePhase::normal;
    // The cluster's first checkpoint interval, or 0 if it has not been recorded yet.
    std::uint64_t first_interval = 0;

    // Returns the height below which no version of the tree needs to stay readable.
    [[nodiscard]] consensus::Height oldest_readable() const;
};

// Returns the roots of the empty state if the store has never been written to.
[[nodiscard]] Result<TreeRoots> read_tree_roots(const ReadTxn& txn);
[[nodiscard]] Result<void> write_tree_roots(WriteTxn& txn, const TreeRoots& roots);
// Works like read_tree_roots(), but fails with Errc::unavailable if a state transfer into the store is incomplete.
[[nodiscard]] Result<TreeRoots> read_complete_tree_roots(const ReadTxn& txn);
// Returns the provisional nodes of the current version of the tree.
[[nodiscard]] Result<ProvisionalNodes> read_provisional_nodes(const ReadTxn& txn, const TreeRoot& current);
[[nodiscard]] Result<void> write_provisional_nodes(WriteTxn& txn, const ProvisionalNodes& nodes);
// Changes the record "roots" in a transaction of its own.
[[nodiscard]] Result<void> update_tree_roots(Store& store, const std::function<void(TreeRoots&)>& update);

}  // namespace loyal::kvstore
