// The Merkle tree over the results of a block's operations (protocol.md S1, P3; Merkle, CRYPTO'87; IA-CCF's receipts).
// One signature over a digest that includes the tree's root authenticates every result in the block.
//
//   leaf   H("result-leaf", client 16 | session u64 | seq u64 | height u64 | view u64 | hlc u64 | revision u64 |
//            status u8 | H("operation", canonical bytes) | H("result", result bytes); zeros for an empty result)
//   node   H("result-node", left | right)          an unpaired last node moves up a level unchanged
//   root   H("results", count u32 | top)           top is zero if there are no leaves
//
// The root includes the number of leaves. The leaf index and that number determine the length of a path and the side of
// each sibling, so each leaf has exactly one valid path.
//
// The leaves are the operations that the block executed or rejected, in block order. A retry that is answered with a
// cached outcome gets no leaf. The reason is that a client could send a different operation under the same sequence
// number, and a leaf would then pair that operation with an outcome that does not belong to it.
//
// All functions are pure, and all types are plain values.
#pragma once

#include <optional>
#include <vector>

#include "crypto/digest.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/receipt.h"

namespace loyal::kvstore {

// Returns the leaf hash for one operation and its outcome. `operation` is the canonical encoding (encode_operation).
[[nodiscard]] crypto::Digest result_leaf(const consensus::ClientId& client, consensus::SessionId session,
                                         ByteView operation, const Outcome& outcome);

class ResultTree {
 public:
    // Builds the tree. Asserts that there are at most limits::block_ops_max leaves.
    explicit ResultTree(std::vector<crypto::Digest> leaves = {});

    [[nodiscard]] const crypto::Digest& leaf(std::uint32_t index) const { return levels_.front().at(index); }
    [[nodiscard]] std::uint32_t count() const { return static_cast<std::uint32_t>(levels_.front().size()); }
    [[nodiscard]] crypto::Digest root() const;
    // Returns the Merkle path of a leaf, bottom up: one digest for each level at which the node has a sibling. Asserts
    // index < count().
    [[nodiscard]] std::vector<crypto::Digest> path(std::uint32_t index) const;

 private:
    std::vector<std::vector<crypto::Digest>> levels_;  // The tree's levels, from the leaves up to the top node.
};

// Computes the root from a leaf and its Merkle path. Returns nullopt if the index is out of range or the path does not
// have exactly the length that the index and leaf count require.
[[nodiscard]] std::optional<crypto::Digest> root_over(const crypto::Digest& leaf, std::uint32_t index,
                                                      std::uint32_t count, const std::vector<crypto::Digest>& path);

// ---- The execution digest, a running hash of all execution results (exec_dig in protocol rule S1)

// The inputs to a block's execution digest, the running hash by which replicas compare their execution results:
//   digest = H("exec", previous | block_id | results_root | effects)
// `results_root` is the Merkle root of the block's results. `effects` is a hash of all the block's replies, including
// cached outcomes returned to retries (block_executor.h).
//
// From cluster feature version 3 on, `results_root` is zero in the running hash. That saves a few hashes per operation
// and loses nothing, because the block and `effects` already determine the results. When a client requests a receipt
// (receipt.h), replicas compute and sign a second digest that does include the root. Before version 3, the two digests
// are the same.
struct ExecutionOpening {
    crypto::Digest previous;  // The execution digest of the previous block; zero at height 0.
    crypto::Digest block_id;
    crypto::Digest results_root;
    crypto::Digest effects;
    friend bool operator==(const ExecutionOpening&, const ExecutionOpening&) = default;
};
[[nodiscard]] crypto::Digest execution_digest(const ExecutionOpening& opening);

// ---- Data that a replica keeps about an executed block so that it can build receipts later

struct ExecutedOperationRef {
    consensus::ClientId client;
    consensus::SessionId session;
    // A run of encoded operations that contains this one. It points into the block's body. The state machine lists
    // each operation in a run of its own, because decoding a whole envelope can take tens of milliseconds.
    ByteView operations;
    std::uint16_t count = 0;  // Number of operations in the run.
    std::uint16_t index = 0;  // Index of this operation within the run.
    Outcome outcome;
};
struct BlockResults {
    consensus::Height height;
    ExecutionOpening opening;  // The inputs to the block's execution digest.
    SharedBytes body;
    std::vector<ExecutedOperationRef> operations;  // One entry per leaf of the result tree, in block order.
    [[nodiscard]] std::size_t bytes() const;       // Returns the approximate memory usage.
};

// The result tree of one block, shared by all receipts for that block. Building it costs a few hashes per operation.
struct ReceiptTree {
    ResultTree tree;
    // The digest that replicas sign for this block's receipts. Each receipt's Merkle path leads to it.
    crypto::Digest digest;
};
// Builds the result tree of an executed block. Fails with Errc::corrupted if an envelope in the block cannot be
// decoded.
[[nodiscard]] Result<ReceiptTree> receipt_tree(const BlockResults& results);
// Builds the receipt for `results.operations[index]`, which must exist (asserted). Fails with Errc::corrupted if the
// operation's envelope cannot be decoded.
[[nodiscard]] Result<Receipt> make_receipt(const BlockResults& results, const ResultTree& tree, std::uint32_t index);

}  // namespace loyal::kvstore
