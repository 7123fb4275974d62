// Merges sorted changes into the state's tree by copy-on-write. Node boundaries are defined by the content
// (NodeBuilder), as in the prolly trees of Noms and Dolt. The same records therefore give the same tree, however the
// changes were batched, and each replica can flush at its own pace. Merging into the empty tree is a bulk load.
//
// With chosen keys, one change can shift the boundaries of any number of following nodes. A merge whose root is not
// needed can therefore stop such a shift by ending nodes early. A later merge restores the canonical shape.
#pragma once

#include <deque>
#include <optional>
#include <span>

#include "kvstore/tables/state_digest.h"
#include "kvstore/tree/tree_node.h"

namespace loyal::kvstore {

struct TreeChange {
    StateTable table = StateTable::keys;
    ByteView key;
    std::optional<ByteView> content;  // If nullopt, the record is erased. It need not exist.
};

class NodeSink {
 public:
    virtual ~NodeSink() = default;
    // Stores a new node under a fresh number.
    [[nodiscard]] virtual Result<NodeBuilder::Built> store(NodeBuilder& node) = 0;
    // Reports a node of the old tree that the new tree does not use.
    virtual void replaced(std::uint64_t number) = 0;
};

// Builds a tree from left to right, with one NodeBuilder per level. Records and subtrees must be added in key order.
class TreeAssembler {
 public:
    explicit TreeAssembler(NodeSink& sink) : sink_(sink) {}

    [[nodiscard]] Result<void> add_record(ByteView tree_key, ByteView content);
    // Adds an existing subtree to the node that is being built at `level`. Requires are_empty_below(level).
    [[nodiscard]] Result<void> add_child(std::size_t level, ByteView last_key, const NodeRef& child);
    // Returns true if a node has just ended on each level below `level`.
    [[nodiscard]] bool are_empty_below(std::size_t level) const { return are_empty(0, level); }
    // Ends the last node of each level, and returns the root.
    [[nodiscard]] Result<NodeRef> finish();

    // These two methods let a caller end nodes at other places than the canonical ones.
    [[nodiscard]] NodeBuilder& builder(std::size_t level);
    [[nodiscard]] Result<void> end_node(std::size_t level);

 private:
    [[nodiscard]] bool are_empty(std::size_t begin, std::size_t end) const;

    NodeSink& sink_;
    std::deque<NodeBuilder> builders_;
};

// Returns the root of the new tree, and leaves the old one intact. `changes` must be sorted by table and key, without
// duplicates. `provisional` holds the provisional nodes of the old tree, and afterwards those of the new one.
//
// Without `shifted_max`, the new tree is canonical. With it, each change rewrites at most that many unchanged nodes,
// plus a few per level to stop the shift. Fails with the errors of read_tree_node() and of the sink.
[[nodiscard]] Result<NodeRef> merge_into_tree(const ReadTxn& txn, const NodeRef& root,
                                              std::span<const TreeChange> changes, NodeSink& sink,
                                              ProvisionalNodes& provisional, std::optional<std::size_t> shifted_max);

}  // namespace loyal::kvstore
