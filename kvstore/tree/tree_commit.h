// A tree commit writes one batch of changes to the store: its versions, the new nodes, the list of garbage, and last
// the new root. It can take several transactions, so its memory does not grow with the size of the state. Nothing
// refers to the new records before the last transaction, and the next commit erases those of an interrupted one.
#pragma once

#include <vector>

#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_merge.h"
#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

struct TreeCommit {
    consensus::Height height;
    Revision revision;
    std::span<const TreeChange> changes;
    std::span<const SegmentBuilder> segments;  // The versions with revisions above that of the previous commit.
    std::span<const ChangeId> released;        // The versions that the new tree does not refer to any more.
    bool is_kept = false;                      // If true, the new root stays readable until release_tree_roots().
    std::size_t transaction_bytes = std::size_t{16} << 20U;
};

// Only one thread may commit to a store. After an error, the previous commit is still current, and the call may be
// repeated. Fails with Errc::corrupted or with the store's errors.
[[nodiscard]] Result<void> commit_tree(Store& store, const TreeCommit& commit, Durability durability);

}  // namespace loyal::kvstore
