// WatchIndex finds the watches that match a key. Single-key watches are in a sorted map. Range and prefix watches are
// in an interval tree (Cormen et al., "Introduction to Algorithms", 14.3): a treap ordered by start key, in which each
// node tracks the greatest end key in its subtree. Finding the k matches among n watches takes about k + log n steps,
// however the ranges overlap. Single-threaded.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace loyal::replica {

class WatchIndex {
 public:
    using Handle = std::uint64_t;  // Unique ID of a watch, chosen by the caller.

    // `seed` randomizes the shape of the interval tree that holds the range watches, so that a client cannot unbalance
    // the tree by choosing keys. The seed does not affect any result.
    explicit WatchIndex(std::uint64_t seed);
    ~WatchIndex();
    WatchIndex(const WatchIndex&) = delete;
    WatchIndex& operator=(const WatchIndex&) = delete;

    // Adds a watch on the single key `begin` if `end` is nullopt, and on the range [begin, end) otherwise. An empty
    // `end` means that the range has no upper bound.
    void add(Handle handle, ByteView begin, const std::optional<Bytes>& end);
    // Removes a watch. The arguments must be the same as those passed to add().
    void remove(Handle handle, ByteView begin, const std::optional<Bytes>& end);
    // Appends to `found` the handles of all watches that match `key`.
    void match(ByteView key, std::vector<Handle>& found) const;
    [[nodiscard]] std::size_t size() const { return size_; }

 private:
    struct Node;
    using NodePtr = std::unique_ptr<Node>;
    static void refresh(Node& node);
    // Splits `tree` in two. Nodes are sorted by start key and then by handle; those that sort before (`begin`,
    // `handle`) go to `before`, and all others to `rest`.
    static void split(NodePtr tree, ByteView begin, Handle handle, NodePtr& before, NodePtr& rest);
    [[nodiscard]] static NodePtr join(NodePtr before, NodePtr rest);
    static void match(const Node* tree, ByteView key, std::vector<Handle>& found);

    std::uint64_t random_;
    std::map<std::string, std::set<Handle>> keys_;  // Not hashed, because clients choose the keys.
    NodePtr ranges_;
    std::size_t size_ = 0;
};

}  // namespace loyal::replica
