#include "kvstore/tree/tree_merge.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace loyal::kvstore {

namespace {

// Inner nodes have at least two children, so no valid tree is nearly this high.
constexpr std::size_t tree_levels_max = 128;

// Feeds all records of the new tree to a TreeAssembler, except that it reuses an unchanged subtree whole
// if a node has just ended on each of that subtree's levels.
class TreeMerger final : private NodeSink {
 public:
    TreeMerger(const ReadTxn& txn, std::span<const TreeChange> changes, NodeSink& sink, ProvisionalNodes& provisional,
               std::optional<std::size_t> shifted_max)
        : txn_(txn),
          changes_(changes),
          sink_(sink),
          provisional_(provisional),
          shifted_max_(shifted_max),
          tree_(*this) {
        load_change_key();
    }

    Result<NodeRef> merge(const NodeRef& root) {
        if (root.number != 0) {
            TRY(rewrite(root, true));
        }
        while (!changes_.empty()) {
            TRY(apply_change());
        }
        LOYAL_ASSERT(!is_cutting_, "a cut must mark the node that it ends");
        if (!shifted_max_) {
            provisional_.clear();
        }
        return tree_.finish();
    }

 private:
    Result<NodeBuilder::Built> store(NodeBuilder& node) override {
        const bool is_provisional =
            std::exchange(is_cutting_, false) ||
            std::ranges::any_of(node.children(), [this](std::uint64_t child) { return provisional_.contains(child); });
        auto built = sink_.store(node);
        if (built && is_provisional) {
            provisional_.insert(built->ref.number);
        }
        return built;
    }

    void replaced(std::uint64_t number) override {
        provisional_.erase(number);
        sink_.replaced(number);
    }

    // The last node of a level was ended by the end of the tree and not by its content, so it is never reused.
    Result<void> rewrite(const NodeRef& ref, bool is_last) {
        const NodeView node = TRY(read_tree_node(txn_, ref));
        if (node.level() >= tree_levels_max) {
            return fail(Errc::corrupted, "the state's tree has too many levels");
        }
        replaced(ref.number);
        Bytes key;
        for (std::size_t i = 0; i < node.size(); ++i) {
            node.copy_key(i, key);
            const bool is_last_child = is_last && i + 1 == node.size();
            if (node.is_leaf()) {
                TRY(merge_record(key, node.content(i)));
            } else if (is_last_child || has_change_up_to(key)) {
                TRY(rewrite(node.child(i), is_last_child));
            } else {
                TRY(add_unchanged(node.level(), key, node.child(i)));
            }
        }
        return {};
    }

    // Adds a subtree without changes, whose parent is at `level`.
    Result<void> add_unchanged(std::size_t level, ByteView last_key, const NodeRef& child) {
        if (tree_.are_empty_below(level)) {
            const bool is_reusable = shifted_max_ || !provisional_.contains(child.number);
            return is_reusable ? reuse(level, last_key, child) : rewrite(child, false);
        }
        if (!shifted_max_ || shifted_ < *shifted_max_) {
            ++shifted_;
            return rewrite(child, false);
        }
        for (std::size_t below = 0; below < level; ++below) {
            const std::size_t entries = tree_.builder(below).size();
            if (below > 0 && entries == 1) {
                // Inner nodes with one child would let repeated cuts raise the tree's height without limit.
                return below + 1 == level ? borrow_from(child) : rewrite(child, false);
            }
            if (entries > 0) {
                TRY(cut(below));
            }
        }
        return reuse(level, last_key, child);
    }

    Result<void> reuse(std::size_t level, ByteView last_key, const NodeRef& child) {
        TRY(advance_to(last_key));
        return tree_.add_child(level, last_key, child);
    }

    // Verifies that the keys of the new tree ascend. A state transfer verifies only digests, so more than f Byzantine
    // replicas can supply a tree in any order.
    Result<void> advance_to(ByteView key) {
        if (!key_less(last_key_, key)) {
            return fail(Errc::corrupted, "the keys of the state's tree are out of order");
        }
        last_key_.assign(key.begin(), key.end());
        return {};
    }

    // Ends an inner node that has only one child so far, with the first child of the unchanged node `next`. If that
    // would leave `next` with one child, the two nodes become one.
    Result<void> borrow_from(const NodeRef& next) {
        const NodeView node = TRY(read_tree_node(txn_, next));
        replaced(next.number);
        Bytes key;
        for (std::size_t i = 0; i < node.size(); ++i) {
            node.copy_key(i, key);
            TRY(advance_to(key));
            (void)tree_.builder(node.level()).add_child(key, node.child(i));
            if ((i == 0 && node.size() > 2) || i + 1 == node.size()) {
                TRY(cut(node.level()));
            }
        }
        return {};
    }

    Result<void> cut(std::size_t level) {
        is_cutting_ = true;
        return tree_.end_node(level);
    }

    Result<void> merge_record(ByteView key, ByteView content) {
        while (has_change_up_to(key)) {
            const bool replaces = text_of(change_key_) == text_of(key);
            TRY(apply_change());
            if (replaces) {
                return {};
            }
        }
        TRY(advance_to(key));
        return tree_.add_record(key, content);
    }

    [[nodiscard]] bool has_change_up_to(ByteView key) const { return !changes_.empty() && !key_less(key, change_key_); }

    Result<void> apply_change() {
        if (const auto& content = changes_.front().content) {
            TRY(advance_to(change_key_));
            TRY(tree_.add_record(change_key_, *content));
        }
        LOYAL_ASSERT(changes_.size() == 1 || changes_[0].table < changes_[1].table ||
                         (changes_[0].table == changes_[1].table && key_less(changes_[0].key, changes_[1].key)),
                     "the changes must be sorted, without duplicates");
        changes_ = changes_.subspan(1);
        shifted_ = 0;
        load_change_key();
        return {};
    }

    void load_change_key() {
        if (!changes_.empty()) {
            const TreeChange& next = changes_.front();
            change_key_.resize(1 + next.key.size());
            change_key_.front() = std::to_underlying(next.table);
            std::ranges::copy(next.key, change_key_.begin() + 1);
        }
    }

    const ReadTxn& txn_;
    std::span<const TreeChange> changes_;  // The changes that have not been applied yet.
    Bytes change_key_;                     // The tree key of the first of them.
    Bytes last_key_;                       // The highest key that has been added to the new tree.
    NodeSink& sink_;
    ProvisionalNodes& provisional_;
    std::optional<std::size_t> shifted_max_;
    std::size_t shifted_ = 0;  // The unchanged nodes that have been rewritten since the last change.
    bool is_cutting_ = false;  // True if the next node to be stored ends at a non-canonical boundary.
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
    LOYAL_ASSERT(are_empty_below(level), "a subtree must not overtake the records of an unfinished node");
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
                                NodeSink& sink, ProvisionalNodes& provisional, std::optional<std::size_t> shifted_max) {
    return TreeMerger(txn, changes, sink, provisional, shifted_max).merge(root);
}

}  // namespace loyal::kvstore
