#include "kvstore/transfer/tree_sweep.h"

#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_tables.h"
#include "kvstore/tree/version_scan.h"

namespace loyal::kvstore {

namespace {

std::unexpected<Error> incomplete_tree(const std::string& what) {
    return fail(Errc::corrupted, "the assembled state " + what);
}

Result<void> mark_reachable(const ReadTxn& txn, const NodeRef& ref, std::vector<bool>& reachable) {
    const NodeView node = TRY(read_tree_node(txn, ref));
    if (ref.number >= reachable.size()) {
        return incomplete_tree("has a node whose number was never assigned");
    }
    reachable[ref.number] = true;
    for (std::size_t i = 0; !node.is_leaf() && i < node.size(); ++i) {
        TRY(mark_reachable(txn, node.child(i), reachable));
    }
    return {};
}

// Erasing a number that was assigned but never written is harmless.
Result<std::vector<std::uint64_t>> unneeded_nodes(const ReadTxn& txn, const TreeRoot& root) {
    std::vector<bool> reachable(root.next_node);
    TRY(mark_reachable(txn, root.node, reachable));
    std::vector<std::uint64_t> unneeded;
    for (std::uint64_t number = 1; number < root.next_node; ++number) {
        if (!reachable[number]) {
            unneeded.push_back(number);
        }
    }
    return unneeded;
}

// Iterates over the stored versions in the order of their IDs.
class StoredVersions {
 public:
    explicit StoredVersions(const ReadTxn& txn) : txn_(txn) {}

    // Advances past `wanted`, or to the end if it is nullopt. The versions in between are added to `skipped`.
    Result<void> pass(const std::optional<ChangeId>& wanted, std::vector<ChangeId>& skipped) {
        while (true) {
            const bool has_next = TRY(load());
            if (!has_next) {
                return wanted ? incomplete_tree("lacks a version") : Result<void>();
            }
            const std::size_t index = next_++;
            if (segment_.id(index) == wanted) {
                return segment_.version(index).transform([](ByteView) {});
            }
            skipped.push_back(segment_.id(index));
        }
    }

 private:
    Result<bool> load() {
        while (next_ == segment_.size()) {
            const auto entry = TRY(txn_.seek(tree_versions.index, segment_.key(), !segment_.key().empty()));
            if (!entry) {
                return false;
            }
            if (!key_less(segment_.key(), entry->key)) {
                return incomplete_tree("has segments that are out of order");
            }
            segment_ = TRY(SegmentView::parse(*entry));
            TRY(segment_.verify_index());
            next_ = 0;
        }
        return true;
    }

    const ReadTxn& txn_;
    SegmentView segment_;
    std::size_t next_ = 0;
};

Result<std::vector<ChangeId>> unneeded_versions(const ReadTxn& txn, const NodeRef& root, std::size_t batch) {
    StoredVersions stored(txn);
    std::vector<ChangeId> unneeded;
    ChangeId after;
    for (bool more = true; more;) {
        VersionScan scan(root, after, batch);
        TRY(scan.step(txn));
        more = scan.has_more();
        for (const VersionRef& version : scan.take_sorted()) {
            TRY(stored.pass(version.id, unneeded));
            after = version.id;
        }
    }
    TRY(stored.pass(std::nullopt, unneeded));
    return unneeded;
}

}  // namespace

Result<Revision> read_assembled_revision(const ReadTxn& txn, const TreeRoot& root) {
    InnerNodeCache cache;
    const auto content = TRY(find_in_tree(txn, root.node, tree_key(StateTable::meta, view_of(meta_key)), cache));
    const StateMeta meta = TRY(decode_meta(content.value_or(ByteView())));
    if (meta.height != root.height) {
        return incomplete_tree("is at height " + std::to_string(meta.height.value) + " instead of " +
                               std::to_string(root.height.value));
    }
    return meta.revision;
}

Result<void> complete_transferred_tree(Store& store, TreeRoot root, std::size_t version_batch) {
    const auto txn = TRY(store.begin_write());
    root.revision = TRY(read_assembled_revision(*txn, root));
    Garbage garbage;
    garbage.nodes = TRY(unneeded_nodes(*txn, root));
    garbage.versions = TRY(unneeded_versions(*txn, root.node, version_batch));
    TRY(write_garbage(*txn, root.height, {}, std::move(garbage)));
    TRY(write_tree_roots(*txn, {root, {root}}));
    return txn->commit(Durability::synced);
}

}  // namespace loyal::kvstore
