#include "kvstore/tree/tree_roots.h"

#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::string_view roots_key = "roots";

TreeRoot read_tree_root(crypto::CanonicalReader& in) {
    TreeRoot root;
    root.height = consensus::Height(in.number<std::uint64_t>());
    root.revision = Revision(in.number<std::uint64_t>());
    root.next_node = in.number<std::uint64_t>();
    root.node.number = in.number<std::uint64_t>();
    root.node.digest = in.digest();
    root.node.keys = in.number<std::uint64_t>();
    return root;
}

void write_tree_root(crypto::CanonicalWriter& out, const TreeRoot& root) {
    out.numbers(root.height.value, root.revision.value, root.next_node, root.node.number);
    out.digest(root.node.digest).number(root.node.keys);
}

}  // namespace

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
    TreeRoots roots{read_tree_root(in), {}};
    while (in.ok() && in.left() > 0) {
        roots.kept.push_back(read_tree_root(in));
    }
    if (!in.finish()) {
        return fail(Errc::corrupted, "malformed record in table tree_roots");
    }
    return roots;
}

Result<void> write_tree_roots(WriteTxn& txn, const TreeRoots& roots) {
    crypto::CanonicalWriter out;
    write_tree_root(out, roots.current);
    for (const TreeRoot& root : roots.kept) {
        write_tree_root(out, root);
    }
    const ByteView key = view_of(roots_key);
    return txn.put(tree_roots.index, key, crypto::with_checksum(tree_roots.name, key, out.view()));
}

Result<void> release_tree_roots(Store& store, consensus::Height height) {
    const auto txn = TRY(store.begin_write());
    TreeRoots roots = TRY(read_tree_roots(*txn));
    if (std::erase_if(roots.kept, [&](const TreeRoot& root) { return root.height < height; }) == 0) {
        return {};
    }
    TRY(write_tree_roots(*txn, roots));
    return txn->commit(Durability::lazy);
}

}  // namespace loyal::kvstore
