// Helpers that examine a store in state format 3.
#pragma once

#include <set>

#include "base/big_endian.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_entries.h"
#include "kvstore/tree/tree_tables.h"
#include "tests/unit/kvstore/memory_store.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

inline TreeRoots roots_in(Store& store) {
    return must(read_tree_roots(*must(store.begin_read())));
}

inline Result<void> release_tree_roots(Store& store, consensus::Height below) {
    return update_tree_roots(store, [&](TreeRoots& roots) {
        std::erase_if(roots.kept, [&](const TreeRoot& root) { return root.height < below; });
    });
}

// Returns `count` ascending keys of 420 bytes. If `end_nodes` is true, each key's hash causes a node boundary on all of
// the lowest three tree levels, and otherwise on none of them.
inline std::vector<std::string> chosen_keys(StateTable table, std::size_t count, bool end_nodes) {
    std::vector<std::string> keys;
    for (std::uint64_t number = 1'000'000; keys.size() < count; ++number) {
        const std::string key = std::to_string(number) + std::string(413, '.');
        const auto is_as_wanted = [&](std::size_t level) {
            NodeBuilder node(level);
            // At this node size, the next key's hash decides whether the node ends.
            (void)node.add(Bytes{0}, Bytes(2'500));
            return node.add(tree_key(table, view_of(key)), {}) == end_nodes;
        };
        if (is_as_wanted(0) && is_as_wanted(1) && is_as_wanted(2)) {
            keys.push_back(key);
        }
    }
    return keys;
}

// A set of tree nodes and versions: either all that a store holds, or those reachable from its roots.
struct TreeContents {
    std::set<std::uint64_t> nodes;
    std::set<ChangeId> versions;

    static TreeContents stored_in(const MemoryStore& store) {
        TreeContents contents;
        for (const auto& [key, value] : store.tables[tree_nodes.index]) {
            contents.nodes.insert(read_big_endian<std::uint64_t>(key));
        }
        for (const auto& [key, value] : store.tables[tree_versions.index]) {
            const SegmentView segment = must(SegmentView::parse({key, value}));
            for (std::size_t i = 0; i < segment.size(); ++i) {
                contents.versions.insert(segment.id(i));
            }
        }
        return contents;
    }

    // Collects what is reachable from the roots. Throws if a node or version is missing or has the wrong digest.
    static TreeContents needed_in(Store& store) {
        TreeContents contents;
        const auto txn = must(store.begin_read());
        const TreeRoots roots = roots_in(store);
        contents.add(*txn, roots.current.node);
        for (const TreeRoot& root : roots.kept) {
            contents.add(*txn, root.node);
        }
        return contents;
    }

 private:
    void add(const ReadTxn& txn, const NodeRef& ref) {
        if (ref.number == 0 || !nodes.insert(ref.number).second) {
            return;
        }
        const NodeView node = must(read_tree_node(txn, ref));
        if (node.compute_digest() != ref.digest || node.keys_before(node.size()) != ref.keys ||
            node.records_before(node.size()) != ref.records) {
            throw std::runtime_error("a node does not match its parent's entry");
        }
        Bytes key;
        for (std::size_t i = 0; i < node.size(); ++i) {
            node.copy_key(i, key);
            if (!node.is_leaf()) {
                add(txn, node.child(i));
                continue;
            }
            std::vector<VersionRef> refs;
            must(append_versions_of(key, node.content(i), refs));
            for (const VersionRef& version : refs) {
                add(txn, version);
            }
        }
    }

    void add(const ReadTxn& txn, const VersionRef& ref) {
        if (versions.insert(ref.id).second && version_digest(must(read_encoded_version(txn, ref.id))) != ref.digest) {
            throw std::runtime_error("a version does not match its digest");
        }
    }
};

// Collects all garbage. Returns true if the store then holds exactly what its roots need. The store must not hold the
// records of an interrupted commit.
inline bool holds_only_what_is_needed(MemoryStore& store) {
    while (must(collect_garbage(store, {.is_thorough = true}))) {
    }
    const TreeContents stored = TreeContents::stored_in(store);
    const TreeContents needed = TreeContents::needed_in(store);
    return stored.nodes == needed.nodes && stored.versions == needed.versions;
}

}  // namespace loyal::kvstore::test
