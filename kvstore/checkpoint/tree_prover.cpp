#include "kvstore/checkpoint/tree_prover.h"

#include <algorithm>

#include "kvstore/operation/system_keys.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_digests.h"
#include "kvstore/tree/tree_reader.h"

namespace loyal::kvstore {

namespace {

// The tree keys [lower, upper) of a range of user keys.
struct TreeSpan {
    Bytes lower, upper;
    [[nodiscard]] bool holds(const TreeCursor& cursor) const {
        return !cursor.at_end() && !key_less(cursor.key(), lower) && key_less(cursor.key(), upper);
    }
};

Result<TreeSpan> tree_span_of(ByteView begin, const std::optional<Bytes>& end) {
    TreeSpan span{tree_key(StateTable::keys, begin), !end           ? tree_key(StateTable::keys, bound_after(begin))
                                                     : end->empty() ? tree_key(StateTable::sessions, {})
                                                                    : tree_key(StateTable::keys, *end)};
    if (!key_less(span.lower, span.upper)) {
        return fail(Errc::invalid_argument, "the range is empty; its end key must sort after its start key");
    }
    return span;
}

std::vector<crypto::Digest> entry_digests_of(const NodeView& node, std::size_t from, std::size_t to) {
    std::vector<crypto::Digest> digests;
    Bytes key;
    for (std::size_t i = from; i < to; ++i) {
        node.copy_key(i, key);
        digests.push_back(node.is_leaf() ? entry_digest(key, node.content(i)) : node.child(i).digest);
    }
    return digests;
}

// Returns the path of the run from the entry `first` to the entry `last`.
Result<RunPath> path_of_run(const KeptTree& tree, ByteView first, ByteView last) {
    RunPath path;
    for (std::vector<NodeRef> refs{tree.root.node}; !refs.empty();) {
        RunLevel& level = path.emplace_back();
        std::vector<NodeRef> children;
        for (std::size_t i = 0; i < refs.size(); ++i) {
            const NodeView node = TRY(read_tree_node(*tree.txn, refs[i]));
            const std::size_t from = i == 0 ? node.lower_bound(first) : 0;
            const std::size_t to = i + 1 == refs.size() ? node.lower_bound(last) + 1 : node.size();
            if (from >= to || to > node.size()) {
                return fail(Errc::corrupted, "a node of the state's tree lacks a key that its children have");
            }
            level.nodes.push_back({static_cast<std::uint16_t>(node.size()), tree_body_digest(node.body())});
            if (i == 0) {
                level.before = entry_digests_of(node, 0, from);
            }
            level.after = entry_digests_of(node, to, node.size());
            for (std::size_t child = from; child < to && !node.is_leaf(); ++child) {
                children.push_back(node.child(child));
            }
        }
        refs = std::move(children);
    }
    std::ranges::reverse(path);
    return path;
}

// Returns the encoded version that the cursor's entry of the table `keys` refers to.
Result<ByteView> version_at(const KeptTree& tree, const TreeCursor& cursor) {
    const KeyEntry entry = TRY(decode_key_entry(cursor.content()));
    const ByteView encoded = TRY(read_encoded_version(*tree.txn, entry.version.id));
    TRY(decode_version(encoded));
    if (version_digest(encoded) != entry.version.digest) {
        return fail(Errc::corrupted, "a version of a key is not the one that the state's tree names");
    }
    return encoded;
}

// The keys of other tables identify sessions, leases and locks, which only an operator may list. The keys of the table
// `meta` are the same in every cluster.
bool may_see_tree_key(const ClientRecord& reader, ByteView key) {
    const auto table = static_cast<StateTable>(key.front());
    return table == StateTable::keys ? may_read(reader, {key.subspan(1), std::nullopt})
                                     : table == StateTable::meta || is_operator(reader);
}

struct Neighbour {
    bool is_hidden = false;  // True if there is an entry, but the client may not read its key.
    std::optional<RangeBoundary> boundary;
};

// Returns the last entry below `bound`, or the first one from `bound` on.
Result<Neighbour> neighbour_at(const KeptTree& tree, ByteView bound, bool below, const ClientRecord& reader) {
    TreeCursor cursor(*tree.txn, tree.root.node, below);
    TRY(cursor.start(bound));
    if (cursor.at_end() || !may_see_tree_key(reader, cursor.key())) {
        return Neighbour{!cursor.at_end(), std::nullopt};
    }
    ByteView content = cursor.content();
    if (static_cast<StateTable>(cursor.key().front()) == StateTable::keys) {
        const ByteView encoded = TRY(version_at(tree, cursor));
        crypto::CanonicalReader version(encoded);
        (void)version.raw(version.number<std::uint16_t>());  // A version's content is everything after its key.
        content = version.raw(version.left());
    }
    return Neighbour{false,
                     RangeBoundary{Bytes(cursor.key().begin(), cursor.key().end()), tree_content_digest(content)}};
}

// Reads the versions of one page, and narrows the proof's range to that page. Returns the tree keys of the lowest and
// the highest version, or nullopt if there is none.
Result<std::optional<std::pair<Bytes, Bytes>>> read_page(const KeptTree& tree, const PageRequest& request,
                                                         RangeProof& proof) {
    const TreeSpan span = TRY(tree_span_of(request.begin, request.end));
    TreeCursor cursor(*tree.txn, tree.root.node, request.reverse);
    TRY(cursor.start(request.reverse ? span.upper : span.lower));
    if (!span.holds(cursor)) {
        return std::nullopt;
    }
    Bytes first(cursor.key().begin(), cursor.key().end()), last;
    for (PageFill fill(request.limit); span.holds(cursor) && !fill.is_full();) {
        const ByteView encoded = TRY(version_at(tree, cursor));
        fill.add(*decode_version(encoded));
        proof.versions.emplace_back(encoded.begin(), encoded.end());
        last.assign(cursor.key().begin(), cursor.key().end());
        TRY(cursor.advance());
    }
    if (!request.reverse) {
        if (span.holds(cursor)) {
            proof.end = bound_after(ByteView(last).subspan(1));
        }
        return std::pair(std::move(first), std::move(last));
    }
    if (span.holds(cursor)) {
        proof.begin.assign(last.begin() + 1, last.end());
    }
    std::ranges::reverse(proof.versions);
    return std::pair(std::move(last), std::move(first));
}

}  // namespace

Result<RangeProof> prove_page(const KeptTree& tree, const PageRequest& request, const ClientRecord& reader) {
    RangeProof proof{request.begin, request.end, {}, {}, {}, {}};
    const auto keys = TRY(read_page(tree, request, proof));
    const TreeSpan span = TRY(tree_span_of(proof.begin, proof.end));
    Neighbour before, after;
    if (!keys || keys->first != span.lower) {
        before = TRY(neighbour_at(tree, span.lower, true, reader));
    }
    if (!keys || bound_after(keys->second) != span.upper) {
        after = TRY(neighbour_at(tree, span.upper, false, reader));
    }
    if (!keys && (before.is_hidden || !after.boundary)) {
        return proof;  // The whole range is a gap.
    }
    proof.before = std::move(before.boundary);
    proof.after = std::move(after.boundary);
    const Bytes& first = proof.before ? proof.before->tree_key : keys ? keys->first : proof.after->tree_key;
    proof.path = TRY(path_of_run(tree, first, proof.after ? proof.after->tree_key : keys->second));
    return proof;
}

Result<TreeProof> make_tree_proof(const KeptTree& tree, const PageRequest& request, const ClientRecord& reader) {
    TreeProof proof;
    proof.range = TRY(prove_page(tree, request, reader));
    const Bytes key = tree_key(StateTable::meta, view_of(meta_key));
    InnerNodeCache cache;
    const auto meta = TRY(find_in_tree(*tree.txn, tree.root.node, key, cache));
    if (!meta) {
        return fail(Errc::corrupted, "a checkpoint of the state has no meta record");
    }
    proof.meta.assign(meta->begin(), meta->end());
    proof.meta_path = TRY(path_of_run(tree, key, key));
    return proof;
}

Result<bool> is_empty_gap(const KeptTree& tree, const KeyGap& gap) {
    const TreeSpan span = TRY(tree_span_of(gap.begin, gap.end));
    TreeCursor cursor(*tree.txn, tree.root.node, false);
    TRY(cursor.start(span.lower));
    return !span.holds(cursor);
}

}  // namespace loyal::kvstore
