#include "kvstore/tree/tree_roots.h"

#include <algorithm>
#include <utility>

#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::string_view roots_key = "roots", provisional_key = "provisional";
constexpr unsigned root_is_snapshot = 1, root_is_evicted = 2, root_is_extra_checkpoint = 4, root_is_provisional = 8;

TreeRoot read_tree_root(crypto::CanonicalReader& in) {
    TreeRoot root;
    root.height = consensus::Height(in.number<std::uint64_t>());
    root.revision = Revision(in.number<std::uint64_t>());
    root.next_node = in.number<std::uint64_t>();
    root.node.number = in.number<std::uint64_t>();
    root.node.digest = in.digest();
    root.node.keys = in.number<std::uint64_t>();
    root.node.records = in.number<std::uint64_t>();
    const auto flags = in.number<std::uint8_t>();
    root.is_snapshot = (flags & root_is_snapshot) != 0;
    root.is_evicted = (flags & root_is_evicted) != 0;
    root.is_extra_checkpoint = (flags & root_is_extra_checkpoint) != 0;
    root.is_provisional = (flags & root_is_provisional) != 0;
    return root;
}

void write_tree_root(crypto::CanonicalWriter& out, const TreeRoot& root) {
    out.numbers(root.height.value, root.revision.value, root.next_node, root.node.number);
    const unsigned flags = (root.is_snapshot ? root_is_snapshot : 0) | (root.is_evicted ? root_is_evicted : 0) |
                           (root.is_extra_checkpoint ? root_is_extra_checkpoint : 0) |
                           (root.is_provisional ? root_is_provisional : 0);
    out.digest(root.node.digest).numbers(root.node.keys, root.node.records, static_cast<std::uint8_t>(flags));
}

}  // namespace

consensus::Height TreeRoots::oldest_readable() const {
    const auto oldest = std::ranges::find_if(kept, [](const TreeRoot& root) { return !root.is_evicted; });
    return oldest == kept.end() ? current.height : oldest->height;
}

Result<TreeRoots> read_tree_roots(const ReadTxn& txn) {
    const auto stored = TRY(txn.get(tree_roots.index, view_of(roots_key)));
    if (!stored) {
        // The first transaction on a store writes the record, so no other record can exist without it.
        for (const TreeTable& table : tree_tables) {
            const auto first = TRY(txn.seek(table.index, {}));
            if (first) {
                return fail(Errc::corrupted, "the state store holds records but the root of its tree is missing");
            }
        }
        return TreeRoots();
    }
    const ByteView content = TRY(crypto::verify_checksum(tree_roots.name, view_of(roots_key), *stored));
    crypto::CanonicalReader in(content);
    const auto phase = static_cast<TreePhase>(in.number<std::uint8_t>());
    const auto first_interval = in.number<std::uint64_t>();
    TreeRoots roots{read_tree_root(in), {}, phase, first_interval};
    while (in.ok() && in.left() > 0) {
        roots.kept.push_back(read_tree_root(in));
    }
    if (!in.finish() || phase > TreePhase::converted) {
        return fail(Errc::corrupted, "malformed record in table tree_roots");
    }
    return roots;
}

Result<void> write_tree_roots(WriteTxn& txn, const TreeRoots& roots) {
    crypto::CanonicalWriter out;
    out.numbers(std::to_underlying(roots.phase), roots.first_interval);
    write_tree_root(out, roots.current);
    for (const TreeRoot& root : roots.kept) {
        write_tree_root(out, root);
    }
    const ByteView key = view_of(roots_key);
    return txn.put(tree_roots.index, key, crypto::with_checksum(tree_roots.name, key, out.view()));
}

Result<TreeRoots> read_complete_tree_roots(const ReadTxn& txn) {
    auto roots = TRY(read_tree_roots(txn));
    if (roots.phase == TreePhase::transferring) {
        return fail(Errc::unavailable, "the transfer of the state at height " +
                                           std::to_string(roots.current.height.value) + " is incomplete");
    }
    return roots;
}

// The root is an ancestor of every provisional node, so a list without it belongs to another version of the tree.
Result<ProvisionalNodes> read_provisional_nodes(const ReadTxn& txn, const TreeRoot& current) {
    ProvisionalNodes nodes;
    if (!current.is_provisional) {
        return nodes;
    }
    const ByteView key = view_of(provisional_key);
    const auto stored = TRY(txn.get(tree_roots.index, key));
    const ByteView content = TRY(crypto::verify_checksum(tree_roots.name, key, stored.value_or(ByteView())));
    crypto::CanonicalReader in(content);
    while (in.ok() && in.left() > 0) {
        nodes.insert(nodes.end(), in.number<std::uint64_t>());
    }
    if (!in.finish() || !nodes.contains(current.node.number)) {
        return fail(Errc::corrupted, "the list of provisional nodes in table tree_roots is malformed or outdated");
    }
    return nodes;
}

Result<void> write_provisional_nodes(WriteTxn& txn, const ProvisionalNodes& nodes) {
    const ByteView key = view_of(provisional_key);
    if (nodes.empty()) {
        return txn.erase(tree_roots.index, key);
    }
    crypto::CanonicalWriter out;
    for (const std::uint64_t node : nodes) {
        out.number(node);
    }
    return txn.put(tree_roots.index, key, crypto::with_checksum(tree_roots.name, key, out.view()));
}

Result<void> update_tree_roots(Store& store, const std::function<void(TreeRoots&)>& update) {
    const auto txn = TRY(store.begin_write());
    TreeRoots roots = TRY(read_tree_roots(*txn));
    update(roots);
    TRY(write_tree_roots(*txn, roots));
    return txn->commit(Durability::lazy);
}

}  // namespace loyal::kvstore
