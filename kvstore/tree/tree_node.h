// The nodes of the state's Merkle B+tree, as the table `tree_nodes` stores them (docs/internals/storage.md):
//
//   key      the node's local number, u64 big-endian
//   content  digest 32 | body | (child's number u64)* | checksum
//   body     level u8 | count u16 | common prefix of the keys u16+bytes | (end u32)* | (key suffix u16+bytes |
//   content)*
//
// Leaves are level 0. An entry of an inner node has the last key of its child, and the content
// `digest 32 | keys u64 | records u64`. The body is the same on all replicas. Node numbers are local, and a committed
// number is never used again.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "crypto/digest.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

struct NodeRef {
    std::uint64_t number = 0;  // 0 stands for the empty tree, whose digest is zero.
    crypto::Digest digest;
    std::uint64_t keys = 0;     // The number of existing user keys below the node.
    std::uint64_t records = 0;  // The number of records of all tables below the node.
    // The level that the node must have, if the reference comes from a parent. Checking it keeps a forged file from
    // leading a descent in a cycle.
    std::optional<std::size_t> level = {};
};

// The numbers of the nodes in which a tree may differ from the canonical tree of its records: those that were ended
// against the rule of NodeBuilder (tree_merge.h), and their ancestors.
using ProvisionalNodes = std::set<std::uint64_t>;

[[nodiscard]] Bytes node_key(std::uint64_t number);

// A parsed node, valid as long as the bytes that it was parsed from.
class NodeView {
 public:
    // Parses a body followed by its child numbers, and checks all offsets. Fails with Errc::corrupted.
    [[nodiscard]] static Result<NodeView> parse(ByteView encoded);
    // Parses a body alone, as replicas exchange it. The numbers of its children are 0.
    [[nodiscard]] static Result<NodeView> parse_body(ByteView body);

    [[nodiscard]] ByteView body() const { return body_; }
    [[nodiscard]] ByteView encoded() const { return {body_.data(), body_.size() + children_.size()}; }
    [[nodiscard]] std::size_t level() const { return body_.front(); }
    [[nodiscard]] bool is_leaf() const { return level() == 0; }
    [[nodiscard]] std::size_t size() const { return size_; }
    void copy_key(std::size_t index, Bytes& key) const;
    [[nodiscard]] bool has_key_at(std::size_t index, ByteView key) const;
    [[nodiscard]] ByteView content(std::size_t index) const;
    [[nodiscard]] NodeRef child(std::size_t index) const;
    // Returns the position of the first entry whose key is not less than `key`, or size() if there is none.
    [[nodiscard]] std::size_t lower_bound(ByteView key) const;
    // Returns the number of existing user keys in or below one entry.
    [[nodiscard]] std::uint64_t keys_at(std::size_t index) const;
    // Returns the number of existing user keys in or below the first `count` entries.
    [[nodiscard]] std::uint64_t keys_before(std::size_t count) const;
    // Returns the number of records in or below the first `count` entries.
    [[nodiscard]] std::uint64_t records_before(std::size_t count) const;
    [[nodiscard]] crypto::Digest compute_digest() const;

 private:
    [[nodiscard]] static Result<NodeView> parse(ByteView encoded, bool has_numbers);
    [[nodiscard]] std::size_t end_of(std::size_t index) const;
    [[nodiscard]] ByteView entry(std::size_t index) const;
    [[nodiscard]] ByteView suffix(std::size_t index) const;

    ByteView body_, prefix_, ends_, entries_, children_;
    std::size_t size_ = 0;
};

// Reads a node and verifies its checksum, and that it is the node that its parent names. Fails with Errc::corrupted if
// the node is missing.
[[nodiscard]] Result<NodeView> read_tree_node(const ReadTxn& txn, const NodeRef& ref);
// Returns the record of the table `tree_nodes` for a body whose children have the given numbers.
[[nodiscard]] Bytes stored_tree_node(const NodeRef& ref, ByteView body, const std::vector<std::uint64_t>& children);

// Collects the entries of one node in key order, and decides where the node ends.
class NodeBuilder {
 public:
    explicit NodeBuilder(std::size_t level) : level_(level) {}

    // These two methods add an entry to a leaf and to an inner node. They return true if the node ends with that entry.
    // The decision depends only on the entries of this node, so a tree's shape depends only on its records.
    [[nodiscard]] bool add(ByteView key, ByteView content);
    [[nodiscard]] bool add_child(ByteView last_key, const NodeRef& child);

    [[nodiscard]] std::size_t size() const { return slots_.size(); }
    [[nodiscard]] const std::vector<std::uint64_t>& children() const { return children_; }
    [[nodiscard]] const NodeRef& last_child() const { return last_child_; }

    struct Built {
        NodeRef ref;
        Bytes last_key;
        Bytes stored;
    };
    // Encodes the node under a local number, and starts the next one.
    [[nodiscard]] Built take(std::uint64_t number);

 private:
    struct Slot {
        std::size_t begin = 0, key_bytes = 0, content_bytes = 0;
    };
    [[nodiscard]] ByteView key_of(const Slot& slot) const {
        return ByteView(data_).subspan(slot.begin, slot.key_bytes);
    }
    [[nodiscard]] std::size_t entry_overhead() const;
    [[nodiscard]] std::size_t encoded_bytes() const;
    [[nodiscard]] bool ends_here() const;

    std::size_t level_;
    std::vector<Slot> slots_;
    Bytes data_;  // The whole key and the content of each entry.
    std::size_t prefix_bytes_ = 0;
    std::vector<std::uint64_t> children_;
    NodeRef last_child_;
};

}  // namespace loyal::kvstore
