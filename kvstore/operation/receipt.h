// A receipt is a Merkle proof of one operation's result (protocol.md P3). It holds the operation, its outcome, and its
// path in the Merkle tree of the block's results (result_tree.h). It also holds the other values needed to compute the
// digest that replicas sign. A receipt proves something only together with those signatures (consensus/receipt.h).
//
// The encoding is little-endian and canonical:
//   client 16 | session u64 | operation u32+bytes | seq u64 | height u64 | view u64 | hlc u64 | revision u64 |
//   status u8 | result u32+bytes | leaf index u32 | leaves u32 | path u8+(digest 32)* | previous exec_dig 32 |
//   block id 32 | effects 32
// The tree's root and the signed digest are not stored, because they can be computed from these fields. All functions
// are pure.
#pragma once

#include <optional>
#include <vector>

#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

struct Receipt {
    consensus::ClientId client;
    consensus::SessionId session;
    Bytes operation;  // The canonical encoding of the one operation that the receipt is for.
    Outcome outcome;
    std::uint32_t leaf = 0;  // The operation's leaf index in the Merkle tree of the block's results.
    std::uint32_t leaves = 0;
    std::vector<crypto::Digest> path;
    // The execution digest of the previous block, that is, the running hash of all execution results up to that block.
    crypto::Digest previous;
    crypto::Digest block_id;
    crypto::Digest effects;
    friend bool operator==(const Receipt&, const Receipt&) = default;
};

[[nodiscard]] Bytes encode_receipt(const Receipt& receipt);
// Decodes a receipt. Fails with Errc::invalid_argument if the encoding, the operation or a range result is malformed,
// or if the length of the Merkle path does not match the leaf index.
[[nodiscard]] Result<Receipt> decode_receipt(ByteView bytes);
// Computes the digest that replicas must have signed for this receipt to be valid. Returns nullopt if the length of the
// Merkle path does not match the leaf index.
[[nodiscard]] std::optional<crypto::Digest> executed_digest_of(const Receipt& receipt);

}  // namespace loyal::kvstore
