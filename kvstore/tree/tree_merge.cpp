#include "kvstore/tree/tree_merge.h"

#include <algorithm>

namespace loyal::kvstore {

namespace {

// Feeds all records of the new tree to a TreeAssembler, except that it reuses an unchanged subtree whole
// if a node has just ended on each of that subtree's levels.
class TreeMerger {
 public:
    TreeMerger(const ReadTxn& txn, std::span<const TreeChange> changes, NodeSink& sink)
        : txn_(txn), changes_(changes), sink_(sink), tree_(sink) {
        load_change_key();
    }

    Result<NodeRef> merge(const NodeRef& root) {
        if (root.number != 0) {
            TRY(rewrite(root, true));
        }
        while (!changes_.empty()) {
            TRY(apply_change());
        }
        return tree_.finish();
    }

 private:
    // The last node of a level was ended by the end of the tree and not by its content, so it is never reused.
    Result<void> rewrite(const NodeRef& ref, bool is_last) {
        const NodeView node = TRY(read_tree_node(txn_, ref));
        sink_.replaced(ref.number);
        Bytes key;
        for (std::size_t i = 0; i < node.size(); ++i) {
            node.copy_key(i, key);
            const bool is_last_child = is_last && i + 1 == node.size();
            if (node.is_leaf()) {
                TRY(merge_record(key, node.content(i)));
            } else if (is_last_child || has_change_up_to(key) || !tree_.are_empty_below(node.level())) {
                TRY(rewrite(node.child(i), is_last_child));
            } else {
                TRY(tree_.add_child(node.level(), key, node.child(i)));
            }
        }
        return {};
    }

    Result<void> merge_record(ByteView key, ByteView content) {
        while (has_change_up_to(key)) {
            const bool replaces = text_of(change_key_) == text_of(key);
            TRY(apply_change());
            if (replaces) {
                return {};
            }
        }
        return tree_.add_record(key, content);
    }

    [[nodiscard]] bool has_change_up_to(ByteView key) const { return !changes_.empty() && !key_less(key, change_key_); }

    Result<void> apply_change() {
        if (const auto& content = changes_.front().content) {
            TRY(tree_.add_record(change_key_, *content));
        }
        changes_ = changes_.subspan(1);
        load_change_key();
        return {};
    }

    void load_change_key() {
        if (!changes_.empty()) {
            const TreeChange& next = changes_.front();
            change_key_.resize(1 + next.key.size());
            change_key_.front() = static_cast<std::uint8_t>(next.table);
            std::copy(next.key.begin(), next.key.end(), change_key_.begin() + 1);
        }
    }

    const ReadTxn& txn_;
    std::span<const TreeChange> changes_;  // The changes that have not been applied yet.
    Bytes change_key_;                     // The tree key of the first of them.
    NodeSink& sink_;
    TreeAssembler tree_;
};

}  // namespace

NodeBuilder& TreeAssembler::builder(std::size_t level) {
    while (builders_.size() <= level) {
        builders_.emplace_back(builders_.size());
    }
    return builders_[level];
}

bool TreeAssembler::are_empty(std::size_t begin, std::size_t end) const {
    for (std::size_t level = begin; level < std::min(end, builders_.size()); ++level) {
        if (builders_[level].size() > 0) {
            return false;
        }
    }
    return true;
}

Result<void> TreeAssembler::add_record(ByteView tree_key, ByteView content) {
    return builder(0).add(tree_key, content) ? end_node(0) : Result<void>();
}

Result<void> TreeAssembler::add_child(std::size_t level, ByteView last_key, const NodeRef& child) {
    return builder(level).add_child(last_key, child) ? end_node(level) : Result<void>();
}

Result<void> TreeAssembler::end_node(std::size_t level) {
    const NodeBuilder::Built built = TRY(sink_.store(builders_[level]));
    return add_child(level + 1, built.last_key, built.ref);
}

Result<NodeRef> TreeAssembler::finish() {
    for (std::size_t level = 0; level < builders_.size(); ++level) {
        if (level > 0 && builders_[level].size() == 1 && are_empty(level + 1, builders_.size())) {
            return builders_[level].last_child();
        }
        if (builders_[level].size() > 0) {
            TRY(end_node(level));
        }
    }
    return NodeRef();
}

Result<NodeRef> merge_into_tree(const ReadTxn& txn, const NodeRef& root, std::span<const TreeChange> changes,
                                NodeSink& sink) {
    return TreeMerger(txn, changes, sink).merge(root);
}

}  // namespace loyal::kvstore
