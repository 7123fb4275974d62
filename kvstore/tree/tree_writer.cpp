#include "kvstore/tree/tree_writer.h"

#include "base/assert.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

Result<std::size_t> erase_from(WriteTxn& txn, TableIndex table, ByteView first, std::size_t count_max) {
    std::size_t erased = 0;
    for (; erased < count_max; ++erased) {
        const auto entry = TRY(txn.seek(table, first));
        if (!entry) {
            break;
        }
        // A corrupt page can return any key, and erasing that key could fail silently or destroy a live record.
        const Bytes key(entry->key.begin(), entry->key.end());
        const auto found = TRY(txn.get(table, key));
        if (!found || key_less(key, first)) {
            return fail(Errc::corrupted, "the keys in a table of the state are out of order");
        }
        TRY(txn.erase(table, key));
    }
    return erased;
}

Result<TreeRoot> TreeWriter::begin() {
    txn_ = TRY(store_.begin_write());
    const TreeRoots roots = TRY(read_complete_tree_roots(*txn_));
    next_node_ = roots.current.next_node;
    TRY(write_tree_roots(*txn_, roots));  // A store without this record must not hold any other.
    const std::size_t nodes = TRY(erase_from(*txn_, tree_nodes.index, node_key(next_node_)));
    const std::size_t segments =
        TRY(erase_from(*txn_, tree_versions.index, history_key({roots.current.revision.next(), 0})));
    if (nodes + segments > 0) {
        // The interrupted writer may have filled the disk, and LMDB reuses pages only two commits after they were
        // freed.
        TRY(next_transaction());
        const TreeRoots unchanged = TRY(read_tree_roots(*txn_));
        TRY(write_tree_roots(*txn_, unchanged));
        TRY(next_transaction());
    }
    return roots.current;
}

Result<void> TreeWriter::append(const SegmentBuilder& segment) {
    LOYAL_ASSERT(txn_ != nullptr && !segment.empty(), "append() requires begin(), and a version");
    TRY(segment.write(*txn_, history_key(segment.last())));
    return count_written(segment.bytes());
}

Result<NodeBuilder::Built> TreeWriter::store(NodeBuilder& node) {
    LOYAL_ASSERT(txn_ != nullptr, "store() requires begin()");
    NodeBuilder::Built built = node.take(next_node_++);
    TRY(txn_->append(tree_nodes.index, node_key(built.ref.number), built.stored));
    TRY(count_written(built.stored.size()));
    return built;
}

void TreeWriter::release(std::span<const ChangeId> versions) {
    garbage_.versions.insert(garbage_.versions.end(), versions.begin(), versions.end());
}

// The kept roots are read again, because another thread can have released some between two transactions.
Result<void> TreeWriter::finish(const NodeRef& root, const TreeLabel& label, Durability durability,
                                const ProvisionalNodes& provisional) {
    LOYAL_ASSERT(txn_ != nullptr, "finish() requires begin(), and must be called only once");
    LOYAL_ASSERT(!label.is_kept || provisional.empty(),
                 "a kept tree must be canonical, because all replicas compare its root");
    TreeRoots roots = TRY(read_tree_roots(*txn_));
    TRY(write_garbage(*txn_, label.height, roots.kept, std::move(garbage_)));
    if (roots.current.is_provisional || !provisional.empty()) {
        TRY(write_provisional_nodes(*txn_, provisional));
    }
    roots.current = {label.height, label.revision, next_node_, root, label.is_snapshot};
    roots.current.is_extra_checkpoint = label.is_extra_checkpoint;
    roots.current.is_provisional = !provisional.empty();
    if (label.is_kept) {
        roots.kept.push_back(roots.current);
    }
    if (label.is_conversion) {
        roots.phase = TreePhase::converted;
    }
    TRY(write_tree_roots(*txn_, roots));
    return std::exchange(txn_, nullptr)->commit(durability);
}

Result<void> TreeWriter::count_written(std::size_t bytes) {
    written_ += bytes;
    return written_ >= transaction_bytes_ ? next_transaction() : Result<void>();
}

Result<void> TreeWriter::next_transaction() {
    written_ = 0;
    TRY(txn_->commit(Durability::lazy));
    txn_.reset();
    txn_ = TRY(store_.begin_write());
    return {};
}

}  // namespace loyal::kvstore
