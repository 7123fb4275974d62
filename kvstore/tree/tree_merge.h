// Merges sorted changes into the state's tree by copy-on-write. Node boundaries are defined by the content
// (NodeBuilder), as in the prolly trees of Noms and Dolt. The same records therefore give the same tree, however the
// changes were batched, and each replica can flush at its own pace. Merging into the empty tree is a bulk load.
#pragma once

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

// Returns the root of the new tree, and leaves the old one intact. `changes` must be sorted by table and key, without
// duplicates. Fails with the errors of read_tree_node() and of the sink.
[[nodiscard]] Result<NodeRef> merge_into_tree(const ReadTxn& txn, const NodeRef& root,
                                              std::span<const TreeChange> changes, NodeSink& sink);

}  // namespace loyal::kvstore
