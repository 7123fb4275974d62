// A tree commit writes one batch of changes to the store: its versions, the new nodes, the list of garbage, and last
// the new root (tree_writer.h).
#pragma once

#include <span>

#include "kvstore/tree/tree_writer.h"

namespace loyal::kvstore {

// Ordinary keys rarely shift this many nodes.
inline constexpr std::size_t shifted_nodes_max = 32;
// Every commit rewrites the list of provisional nodes, so a commit that finds more than this many restores the
// canonical shape.
inline constexpr std::size_t provisional_nodes_max = 16'384;

struct TreeCommit {
    TreeLabel label;
    std::span<const TreeChange> changes;
    std::span<const SegmentBuilder> segments;  // The versions with revisions above that of the previous commit.
    std::span<const ChangeId> released;        // The versions that the new tree does not refer to any more.
    std::size_t transaction_bytes = tree_transaction_bytes;
    consensus::Height base = {};  // The commit fails with Errc::corrupted if the store's tree is older than this.
    // The limit of merge_into_tree(). It does not apply to a kept tree, whose root must be the same on all replicas.
    std::optional<std::size_t> shifted_max = {};
};

// Only one thread may commit to a store. After an error, the previous commit is still current, and the call may be
// repeated. Fails with Errc::corrupted or with the store's errors.
[[nodiscard]] Result<void> commit_tree(Store& store, const TreeCommit& commit, Durability durability);

}  // namespace loyal::kvstore
