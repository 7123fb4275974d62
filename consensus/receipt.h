// A receipt is a replica's signed statement of the results of a block that it has executed, made on request
// (protocol.md P3; signing domain 9). The signed hash covers all earlier results and the Merkle root of this block's
// results (kvstore/operation/result_tree.h). Any f+1 matching receipts include one from a correct replica, and so prove
// those results.
//
// Receipts are meant for third parties, so connection authentication cannot replace the signature. They are signed in
// the crash fault model too, where a single receipt is enough.
//
// Signed content: height u64 | block ID 32 | digest 32 | replica u16
#pragma once

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"

namespace loyal::consensus {

struct ReceiptStatement {
    BlockRef block;
    // Hash of all execution results up to this block. It covers the Merkle root of this block's results.
    crypto::Digest executed_digest;
    ReplicaIndex replica;
    friend bool operator==(const ReceiptStatement&, const ReceiptStatement&) = default;
};
// Returns the bytes that a replica signs to issue a receipt for a block's results. The signing domain is
// SignDomain::receipt.
[[nodiscard]] Bytes receipt_content(const ReceiptStatement& statement);
[[nodiscard]] Result<ReceiptStatement> decode_receipt_content(ByteView bytes);

}  // namespace loyal::consensus
