#include "consensus/core/block_tree.h"

#include <algorithm>
#include <unordered_set>

#include "base/assert.h"

namespace loyal::consensus {

const BlockTree::Node* BlockTree::find(const crypto::Digest& id) const {
    const auto node = nodes_.find(id);
    return node == nodes_.end() ? nullptr : &node->second;
}

BlockTree::Node* BlockTree::find(const crypto::Digest& id) {
    const auto node = nodes_.find(id);
    return node == nodes_.end() ? nullptr : &node->second;
}

BlockPtr BlockTree::find_block(const std::function<bool(const BlockPtr&)>& matches) const {
    BlockPtr found;
    for (const auto& [id, node] : nodes_) {  // The order of the hash table must not choose among the matches.
        if (node.block != nullptr && (found == nullptr || id < found->id) && matches(node.block)) {
            found = node.block;
        }
    }
    return found;
}

bool BlockTree::has_body(const crypto::Digest& id) const {
    const Node* node = find(id);
    return id == genesis_.id || (node != nullptr && node->block != nullptr);
}

void BlockTree::add_header(const crypto::Digest& id, const Header& header) {
    nodes_.try_emplace(id, Node{header, nullptr, false, PersistId()});
}

BlockTree::Node& BlockTree::add_block(const BlockPtr& block) {
    Node& node = nodes_.try_emplace(block->id, Node{block->header, nullptr, false, PersistId()}).first->second;
    LOYAL_ASSERT(node.header.height == block->header.height && node.header.parent == block->header.parent,
                 "a header must be stored under its own ID");
    if (node.block == nullptr) {
        node.block = block;
        count(node);
    }
    return node;
}

void BlockTree::write(Node& node, PersistId persist) {
    LOYAL_ASSERT(node.block != nullptr, "a block cannot be written before its body is known");
    LOYAL_ASSERT(node.written || strangers_ > 0, "every unwritten block must be counted");
    strangers_ -= node.written ? 0 : 1;
    node.written = true;
    node.persist = persist;
}

void BlockTree::count(const Node& node) {
    if (node.block != nullptr) {
        top_ = std::max(top_, node.header.height);
        strangers_ += node.written ? 0 : 1;
    }
}

std::optional<crypto::Digest> BlockTree::ancestor(const BlockRef& head, Height height) const {
    BlockRef at = head;
    while (at.height > height) {
        const Node* node = find(at.id);
        // A header can claim any height, so check that the height decreases by exactly one at each step.
        if (node == nullptr || node->header.height != at.height) {
            return std::nullopt;
        }
        at = {at.height.minus(1), node->header.parent};
    }
    return at.height == height ? std::optional(at.id) : std::nullopt;
}

Relation BlockTree::contains(const BlockRef& head, const BlockRef& x) const {
    if (x.height > head.height) {
        return Relation::no;
    }
    const auto id = ancestor(head, x.height);
    if (!id) {
        return Relation::unknown;
    }
    return *id == x.id ? Relation::yes : Relation::no;
}

std::optional<BlockRef> BlockTree::first_missing(const BlockRef& head, const BlockRef& above) const {
    BlockRef at = head;
    while (at.height > above.height) {
        const Node* node = find(at.id);
        if (node == nullptr || node->block == nullptr) {
            return at;
        }
        at = {at.height.minus(1), node->header.parent};
    }
    return std::nullopt;
}

std::vector<BlockRef> BlockTree::all_missing(const BlockRef& head, const BlockRef& above) const {
    std::vector<BlockRef> missing;
    for (auto at = first_missing(head, above); at;) {
        missing.push_back(*at);
        const Node* node = find(at->id);
        at = node == nullptr ? std::nullopt : first_missing({at->height.minus(1), node->header.parent}, above);
    }
    return missing;
}

std::vector<Header> BlockTree::path(const BlockRef& from, const BlockRef& to) const {
    std::vector<Header> headers;
    BlockRef at = to;
    while (at.height > from.height) {
        const Node* node = find(at.id);
        if (node == nullptr) {
            return {};
        }
        headers.push_back(node->header);
        at = {at.height.minus(1), node->header.parent};
    }
    if (at != from) {
        return {};
    }
    std::ranges::reverse(headers);
    return headers;
}

const Header* BlockTree::header(const BlockRef& block) const {
    if (block == genesis_) {
        return &genesis_header_;
    }
    const Node* node = find(block.id);
    return node == nullptr ? nullptr : &node->header;
}

template <class Drop>
void BlockTree::drop(const Drop& is_dropped) {
    top_ = Height();
    strangers_ = 0;
    std::erase_if(nodes_, [&](const auto& entry) {
        const bool gone = is_dropped(entry);
        if (!gone) {
            count(entry.second);
        }
        return gone;
    });
}

void BlockTree::drop_below(Height floor) {
    drop([&](const auto& entry) { return entry.second.header.height < floor; });
}

void BlockTree::drop_forks(const std::vector<BlockRef>& heads, View since) {
    std::unordered_set<crypto::Digest> kept;
    for (const BlockRef& head : heads) {
        crypto::Digest at = head.id;
        for (const Node* node = find(at); node != nullptr && kept.insert(at).second; node = find(at)) {
            at = node->header.parent;
        }
    }
    drop([&](const auto& entry) {
        const Node& node = entry.second;
        return !kept.contains(entry.first) && (!node.written || node.header.view < since);
    });
}

}  // namespace loyal::consensus
