#include "kvstore/tree/tree_commit.h"

#include "kvstore/tree/reached_height.h"

namespace loyal::kvstore {

Result<void> commit_tree(Store& store, const TreeCommit& commit, Durability durability) {
    TreeWriter writer(store, commit.transaction_bytes);
    const TreeRoot before = TRY(writer.begin());
    TRY(check_tree_reaches(before, commit.base));
    if (before.height >= commit.label.height) {
        return fail(Errc::corrupted, "the state store is at height " + std::to_string(before.height.value) +
                                         ", ahead of the executed blocks");
    }
    for (const SegmentBuilder& segment : commit.segments) {
        TRY(writer.append(segment));
    }
    // The old nodes are read in a transaction of their own, because a write invalidates the views of its transaction.
    auto old = TRY(store.begin_read());
    ProvisionalNodes provisional = TRY(read_provisional_nodes(*old, before));
    const bool must_be_canonical = commit.label.is_kept || provisional.size() > provisional_nodes_max;
    const auto shifted_max = must_be_canonical ? std::nullopt : commit.shifted_max;
    const NodeRef root = TRY(merge_into_tree(*old, before.node, commit.changes, writer, provisional, shifted_max));
    old.reset();
    writer.release(commit.released);
    return writer.finish(root, commit.label, durability, provisional);
}

}  // namespace loyal::kvstore
