#include "kvstore/transfer/tree_parts.h"

#include <algorithm>
#include <bit>

#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "kvstore/tree/segments.h"

namespace loyal::kvstore {

namespace {

constexpr std::uint8_t node_name_kind = 1, version_name_kind = 2;

// The numbers are big-endian, so that names sort like their parts.
template <class... Numbers>
TreePartName name_from(Numbers... numbers) {
    TreePartName name{};
    std::ranges::copy(crypto::little_endian(std::byteswap(numbers)...), name.begin());
    return name;
}

Result<std::optional<ByteView>> find_named_node(const KeptTree& tree, const TreePartName& name) {
    const std::size_t level = name[1];
    auto before = read_big_endian<std::uint64_t>(ByteView(name).subspan(2));
    NodeRef ref = tree.root.node;
    while (before < ref.records) {
        const NodeView node = TRY(read_tree_node(*tree.txn, ref));
        if (level == root_level || level >= node.level()) {
            const bool is_it = before == 0 && (level == root_level || level == node.level());
            return is_it ? std::optional(node.body()) : std::nullopt;
        }
        ref = node.child(0);
        for (std::size_t i = 1; i < node.size() && before >= ref.records; ++i) {
            before -= ref.records;
            ref = node.child(i);
        }
    }
    return std::optional<ByteView>();
}

Result<std::optional<ByteView>> find_named_part(const KeptTree& tree, const TreePartName& name) {
    if (names_node(name)) {
        return find_named_node(tree, name);
    }
    const ChangeId id{Revision(read_big_endian<std::uint64_t>(ByteView(name).subspan(1))),
                      read_big_endian<std::uint32_t>(ByteView(name).subspan(9))};
    if (name != name_of_version(id) || id.revision > tree.root.revision) {
        return std::optional<ByteView>();
    }
    return find_encoded_version(*tree.txn, id);
}

}  // namespace

TreePartName name_of_node(std::size_t level, std::uint64_t records_before) {
    return name_from(node_name_kind, static_cast<std::uint8_t>(level), records_before);
}

TreePartName name_of_version(const ChangeId& id) {
    return name_from(version_name_kind, id.revision.value, id.part);
}

bool names_node(const TreePartName& name) {
    return name.front() == node_name_kind;
}

// version_digest() requires a well-formed version.
bool is_content_of(const TreePart& part, ByteView content) {
    if (names_node(part.name)) {
        const auto node = NodeView::parse_body(content);
        return node && node->compute_digest() == part.digest;
    }
    const auto version = decode_version(content);
    return version && name_of_version(version->now.id) == part.name && version_digest(content) == part.digest;
}

std::uint64_t tree_request_id(const std::vector<TreePartName>& names) {
    crypto::Hasher hasher("tree-request");
    for (const TreePartName& name : names) {
        hasher.update(name);
    }
    const crypto::Digest digest = hasher.finish();
    return crypto::CanonicalReader(digest.view()).number<std::uint64_t>();
}

bool is_for_another_request(ByteView response, std::uint64_t request_id) {
    crypto::CanonicalReader in(response);
    const auto stated = in.number<std::uint64_t>();
    return in.ok() && stated != request_id;
}

Result<Bytes> read_tree_parts(const KeptTree& tree, const std::vector<TreePartName>& names, std::size_t bytes_max) {
    std::vector<ByteView> contents;
    std::size_t bytes = sizeof(std::uint64_t);  // The request ID.
    for (const TreePartName& name : names) {
        const auto content = TRY(find_named_part(tree, name));
        if (!content) {
            return fail(Errc::not_found, "the checkpoint has no part named " + to_hex(name));
        }
        const std::size_t more = sizeof(std::uint32_t) + content->size();
        if (!contents.empty() && bytes + more > bytes_max) {
            break;
        }
        contents.push_back(*content);
        bytes += more;
    }
    crypto::CanonicalWriter out(bytes);
    out.number(tree_request_id(names));
    for (const ByteView content : contents) {
        out.sized(content);
    }
    return out.take();
}

std::optional<std::vector<ByteView>> decode_tree_parts(ByteView response, std::size_t count_max) {
    std::vector<ByteView> contents;
    crypto::CanonicalReader in(response);
    (void)in.number<std::uint64_t>();  // The request ID.
    while (in.ok() && in.left() > 0 && contents.size() < count_max) {
        contents.push_back(in.sized(in.left()));
    }
    return in.finish() && !contents.empty() ? std::optional(std::move(contents)) : std::nullopt;
}

}  // namespace loyal::kvstore
