// A tree commit writes one batch of changes to the store: its versions, the new nodes, the list of garbage, and last
// the new root (tree_writer.h).
#pragma once

#include <span>

#include "kvstore/tree/tree_writer.h"

namespace loyal::kvstore {

struct TreeCommit {
    TreeLabel label;
    std::span<const TreeChange> changes;
    std::span<const SegmentBuilder> segments;  // The versions with revisions above that of the previous commit.
    std::span<const ChangeId> released;        // The versions that the new tree does not refer to any more.
    std::size_t transaction_bytes = tree_transaction_bytes;
    consensus::Height base = {};  // The commit fails with Errc::corrupted if the store's tree is older than this.
};

// Only one thread may commit to a store. After an error, the previous commit is still current, and the call may be
// repeated. Fails with Errc::corrupted or with the store's errors.
[[nodiscard]] Result<void> commit_tree(Store& store, const TreeCommit& commit, Durability durability);

}  // namespace loyal::kvstore
