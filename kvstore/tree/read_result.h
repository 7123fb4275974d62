// The result of a read outside consensus, as a replica sends it (protocol rule R6). It has one of two forms:
//
// - an encoded QueryAnswer, which is hashed as a whole;
// - a page of the versions that state format 3 stores. Its hash is computed from the versions' digests, which the tree
//   already holds, so a replica can confirm a page without hashing or copying a value.
//
// read_digest() and decode_read_result() are safe for untrusted input.
#pragma once

#include <vector>

#include "kvstore/operation/answers.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

struct StoredVersion {
    ByteView encoded;
    crypto::Digest digest;
};

struct VersionPage {
    std::vector<StoredVersion> versions;
    bool more = false;  // As in RangeResult.
    std::optional<std::uint64_t> total;

    [[nodiscard]] crypto::Digest digest() const;
    [[nodiscard]] std::size_t encoded_bytes() const;
    [[nodiscard]] Bytes encode() const;
};

// Returns the hash of a result of either form. Different bytes have different hashes, even if they are malformed.
[[nodiscard]] crypto::Digest read_digest(ByteView result);
// Decodes a result of either form. A page of versions becomes the RangeResult with the same items.
[[nodiscard]] Result<QueryAnswer> decode_read_result(ByteView result);

}  // namespace loyal::kvstore
