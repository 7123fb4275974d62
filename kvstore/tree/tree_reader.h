// Lookups, scans and counts in one version of the state's tree. Keys are those of tree_key(). Returned contents are
// valid as long as the transaction. A parent names its children, so corruption cannot hide a record: the functions fail
// with Errc::corrupted instead, or with the store's errors.
#pragma once

#include <optional>
#include <unordered_map>
#include <vector>

#include "kvstore/tree/tree_node.h"

namespace loyal::kvstore {

// Verified copies of the inner nodes of one version of the tree, so that a lookup verifies only its leaf. The class is
// not thread-safe.
class InnerNodeCache {
 public:
    // Empties the cache unless it belongs to this root.
    void use_for(const NodeRef& root);
    // Works like read_tree_node(), but an inner node is valid only until the next call of use_for().
    [[nodiscard]] Result<NodeView> read(const ReadTxn& txn, const NodeRef& ref);

 private:
    struct Copy {
        Bytes encoded;
        NodeView node;
    };
    std::uint64_t root_ = 0;
    std::unordered_map<std::uint64_t, Copy> nodes_;
    std::size_t bytes_ = 0;
};

// If `last_leaf` is given, it is searched first, and receives the leaf that holds the key. It must be empty, or come
// from an earlier call with the same transaction and root.
[[nodiscard]] Result<std::optional<ByteView>> find_in_tree(const ReadTxn& txn, const NodeRef& root, ByteView key,
                                                           InnerNodeCache& cache, NodeView* last_leaf = nullptr);
// Returns the number of existing user keys whose tree key is less than `key`. It reads one node per level.
[[nodiscard]] Result<std::uint64_t> keys_below(const ReadTxn& txn, const NodeRef& root, ByteView key);

class TreeCursor {
 public:
    enum class Visits : std::uint8_t {
        all_records,
        // Only user keys that exist. The cursor does not enter a subtree that has none, so advance() reads at most one
        // node per level, however many tombstones it passes.
        existing_keys,
    };

    // `txn` must outlive the cursor.
    TreeCursor(const ReadTxn& txn, const NodeRef& root, bool reverse, Visits visits = Visits::all_records)
        : txn_(txn), root_(root), reverse_(reverse), visits_(visits) {}

    // Positions a forward cursor at the first key >= `from`, and a reverse cursor at the last key < `from`.
    [[nodiscard]] Result<void> start(ByteView from);
    [[nodiscard]] Result<void> advance();
    // Works like start() for a position ahead of the cursor, but does not read the nodes that contain both again.
    [[nodiscard]] Result<void> skip_to(ByteView from);

    [[nodiscard]] bool at_end() const { return path_.empty(); }
    [[nodiscard]] ByteView key() const { return key_; }  // Valid until the cursor moves.
    [[nodiscard]] ByteView content() const { return path_.back().node.content(path_.back().index); }

 private:
    struct Step {
        NodeView node;
        std::size_t index = 0;
    };

    // Positions the cursor for `from`, starting in the last node of the path.
    [[nodiscard]] Result<void> descend(ByteView from);
    // Moves to the next entry of the lowest node in the path that has one.
    void step();
    // Moves from the current entry to the nearest record in or behind it that the cursor visits.
    [[nodiscard]] Result<void> settle();

    const ReadTxn& txn_;
    NodeRef root_;
    bool reverse_;
    Visits visits_;
    std::vector<Step> path_;  // From the root to a leaf.
    Bytes key_;
};

}  // namespace loyal::kvstore
