#include "kvstore/tree/tree_commit.h"

#include "base/assert.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

// Returns true if it erased a record.
Result<bool> erase_from(WriteTxn& txn, TableIndex table, ByteView first) {
    for (bool erased = false;; erased = true) {
        const auto entry = TRY(txn.seek(table, first));
        if (!entry) {
            return erased;
        }
        // A corrupt page can return any key, and erasing that key could fail silently or destroy a live record.
        const Bytes key(entry->key.begin(), entry->key.end());
        const auto found = TRY(txn.get(table, key));
        if (!found || key_less(key, first)) {
            return fail(Errc::corrupted, "the keys in a table of the state's tree are out of order");
        }
        TRY(txn.erase(table, key));
    }
}

class TreeCommitter final : private NodeSink {
 public:
    TreeCommitter(Store& store, const TreeCommit& commit) : store_(store), commit_(commit) {}

    Result<void> run(Durability durability) {
        const TreeRoot before = TRY(begin());
        for (const SegmentBuilder& segment : commit_.segments) {
            TRY(segment.write(*txn_, history_key(segment.last())));
            TRY(count_written(segment.bytes()));
        }
        const NodeRef root = TRY(merge(before.node));
        // The kept roots are read again, because another thread can have released some between two transactions.
        TreeRoots roots = TRY(read_tree_roots(*txn_));
        garbage_.versions.assign(commit_.released.begin(), commit_.released.end());
        TRY(write_garbage(*txn_, commit_.height, roots.kept, std::move(garbage_)));
        roots.current = {commit_.height, commit_.revision, next_node_, root};
        if (commit_.is_kept) {
            roots.kept.push_back(roots.current);
        }
        TRY(write_tree_roots(*txn_, roots));
        return txn_->commit(durability);
    }

 private:
    Result<TreeRoot> begin() {
        txn_ = TRY(store_.begin_write());
        const TreeRoots roots = TRY(read_tree_roots(*txn_));
        LOYAL_ASSERT(roots.current.height < commit_.height, "a tree commit must advance the height");
        next_node_ = roots.current.next_node;
        TRY(write_tree_roots(*txn_, roots));  // A store without this record must not hold any other.
        const bool had_nodes = TRY(erase_from(*txn_, tree_nodes.index, node_key(next_node_)));
        const bool had_versions =
            TRY(erase_from(*txn_, tree_versions.index, history_key({roots.current.revision.next(), 0})));
        if (had_nodes || had_versions) {
            // The interrupted commit may have filled the disk, and LMDB reuses pages only two commits after they were
            // freed.
            TRY(next_transaction());
            const TreeRoots unchanged = TRY(read_tree_roots(*txn_));
            TRY(write_tree_roots(*txn_, unchanged));
            TRY(next_transaction());
        }
        return roots.current;
    }

    // The old nodes are read in a transaction of their own, because a write invalidates the views of its transaction.
    Result<NodeRef> merge(const NodeRef& root) {
        const auto old = TRY(store_.begin_read());
        return merge_into_tree(*old, root, commit_.changes, *this);
    }

    Result<NodeBuilder::Built> store(NodeBuilder& node) override {
        NodeBuilder::Built built = node.take(next_node_++);
        TRY(txn_->append(tree_nodes.index, node_key(built.ref.number), built.stored));
        TRY(count_written(built.stored.size()));
        return built;
    }

    void replaced(std::uint64_t number) override { garbage_.nodes.push_back(number); }

    Result<void> count_written(std::size_t bytes) {
        written_ += bytes;
        return written_ >= commit_.transaction_bytes ? next_transaction() : Result<void>();
    }

    Result<void> next_transaction() {
        written_ = 0;
        TRY(txn_->commit(Durability::lazy));
        txn_.reset();
        txn_ = TRY(store_.begin_write());
        return {};
    }

    Store& store_;
    const TreeCommit& commit_;
    std::unique_ptr<WriteTxn> txn_;
    std::size_t written_ = 0;  // By the current transaction.
    std::uint64_t next_node_ = 0;
    Garbage garbage_;
};

}  // namespace

Result<void> commit_tree(Store& store, const TreeCommit& commit, Durability durability) {
    return TreeCommitter(store, commit).run(durability);
}

}  // namespace loyal::kvstore
