#include "kvstore/tree/tree_reader.h"

#include <algorithm>

#include "base/assert.h"

namespace loyal::kvstore {

void InnerNodeCache::use_for(const NodeRef& root) {
    if (root_ != root.number) {
        root_ = root.number;
        nodes_.clear();
        bytes_ = 0;
    }
}

Result<NodeView> InnerNodeCache::read(const ReadTxn& txn, const NodeRef& ref) {
    constexpr std::size_t bytes_max = std::size_t{32} << 20U;  // Enough for about 20 million keys.
    if (const auto found = nodes_.find(ref.number);
        found != nodes_.end() && (!ref.level || found->second.node.level() == *ref.level)) {
        return found->second.node;
    }
    const NodeView node = TRY(read_tree_node(txn, ref));
    if (!node.is_leaf() && bytes_ < bytes_max) {
        Copy copy{Bytes(node.encoded().begin(), node.encoded().end()), {}};
        copy.node = TRY(NodeView::parse(copy.encoded));
        bytes_ += copy.encoded.size();
        nodes_.emplace(ref.number, std::move(copy));  // Moving the bytes keeps their address.
    }
    return node;
}

Result<std::optional<ByteView>> find_in_tree(const ReadTxn& txn, const NodeRef& root, ByteView key,
                                             InnerNodeCache& cache, NodeView* last_leaf) {
    if (last_leaf != nullptr && last_leaf->size() > 0) {
        if (const std::size_t index = last_leaf->lower_bound(key); last_leaf->has_key_at(index, key)) {
            return std::optional(last_leaf->content(index));
        }
    }
    cache.use_for(root);
    for (NodeRef ref = root; ref.number != 0;) {
        const NodeView node = TRY(cache.read(txn, ref));
        const std::size_t index = node.lower_bound(key);
        if (node.is_leaf() && node.has_key_at(index, key)) {
            if (last_leaf != nullptr) {
                *last_leaf = node;
            }
            return std::optional(node.content(index));
        }
        ref = node.is_leaf() || index == node.size() ? NodeRef() : node.child(index);
    }
    return std::optional<ByteView>();
}

Result<std::uint64_t> keys_below(const ReadTxn& txn, const NodeRef& root, ByteView key) {
    std::uint64_t keys = 0;
    for (NodeRef ref = root; ref.number != 0;) {
        const NodeView node = TRY(read_tree_node(txn, ref));
        const std::size_t index = node.lower_bound(key);
        keys += node.keys_before(index);
        ref = node.is_leaf() || index == node.size() ? NodeRef() : node.child(index);
    }
    return keys;
}

Result<void> TreeCursor::start(ByteView from) {
    path_.clear();
    if (root_.number == 0) {
        return {};
    }
    const NodeView root = TRY(read_tree_node(txn_, root_));
    path_.push_back({root});
    return descend(from);
}

Result<void> TreeCursor::skip_to(ByteView from) {
    while (path_.size() > 1 && path_.back().node.lower_bound(from) == (reverse_ ? 0 : path_.back().node.size())) {
        path_.pop_back();
    }
    return path_.empty() ? Result<void>() : descend(from);
}

Result<void> TreeCursor::descend(ByteView from) {
    LOYAL_ASSERT(!path_.empty(), "a descent must start at a node");
    while (true) {
        Step& last = path_.back();
        const std::size_t found = last.node.lower_bound(from);
        last.index = std::min(found, last.node.size() - 1);
        if (last.node.is_leaf()) {
            // The cursor is at the first key >= `from`, or at the tree's last key if there is none.
            return (found == last.index) == reverse_ ? advance() : settle();
        }
        const NodeView child = TRY(read_tree_node(txn_, last.node.child(last.index)));
        path_.push_back({child});
    }
}

Result<void> TreeCursor::advance() {
    step();
    return settle();
}

void TreeCursor::step() {
    while (!path_.empty() && path_.back().index == (reverse_ ? 0 : path_.back().node.size() - 1)) {
        path_.pop_back();
    }
    if (!path_.empty()) {
        path_.back().index = reverse_ ? path_.back().index - 1 : path_.back().index + 1;
    }
}

Result<void> TreeCursor::settle() {
    while (!path_.empty()) {
        const Step& last = path_.back();
        if (visits_ == Visits::existing_keys && last.node.keys_at(last.index) == 0) {
            step();
        } else if (last.node.is_leaf()) {
            last.node.copy_key(last.index, key_);
            break;
        } else {
            const NodeView node = TRY(read_tree_node(txn_, last.node.child(last.index)));
            path_.push_back({node, reverse_ ? node.size() - 1 : 0});
        }
    }
    return {};
}

}  // namespace loyal::kvstore
