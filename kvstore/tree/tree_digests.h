// The hashes of the state's tree, which nodes and proofs share (docs/internals/storage.md). Contents and bodies
// are hashed separately, so that a proof can reveal an entry without the other keys of its node, and a key without its
// value.
#pragma once

#include <span>

#include "crypto/canonical.h"
#include "crypto/digest.h"

namespace loyal::kvstore {

[[nodiscard]] inline crypto::Digest tree_content_digest(ByteView content) {
    return crypto::digest_of("tree-content", content);
}

[[nodiscard]] inline crypto::Digest tree_entry_digest(std::uint8_t table, ByteView key, const crypto::Digest& content) {
    return crypto::Hasher("tree-entry").update({&table, 1}).update(key).update(content.view()).finish();
}

[[nodiscard]] inline crypto::Digest tree_body_digest(ByteView body) {
    return crypto::digest_of("tree-body", body);
}

// `entries` holds the digests of a leaf's entries, or of an inner node's children.
[[nodiscard]] inline crypto::Digest tree_node_digest(std::size_t level, std::span<const crypto::Digest> entries,
                                                     const crypto::Digest& body) {
    static_assert(sizeof(crypto::Digest) == 32, "an array of digests must have no padding");
    return crypto::Hasher("tree-node")
        .update(crypto::little_endian(static_cast<std::uint8_t>(level), static_cast<std::uint16_t>(entries.size())))
        .update({reinterpret_cast<const std::uint8_t*>(entries.data()), entries.size_bytes()})
        .update(body.view())
        .finish();
}

}  // namespace loyal::kvstore
