// ReceiptCache keeps the results of recently executed blocks, so that the replica can issue receipts: signed proofs of
// an operation's result. A block's Merkle tree and signature are computed on the first request and then cached.
// The cache is in memory only and is bounded in blocks and bytes (limits::receipt_*), so a client must request a
// receipt soon after its write. Single-threaded.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "consensus/messages.h"
#include "crypto/signature.h"
#include "kvstore/operation/receipt.h"
#include "kvstore/operation/result_tree.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct ReceiptBounds {
    std::size_t heights_max = limits::receipt_heights_max;
    std::size_t bytes_max = limits::receipt_bytes_max;
};

class ReceiptCache {
 public:
    ReceiptCache(const consensus::ClusterContext& context, consensus::ReplicaIndex self, ReceiptBounds bounds = {})
        : context_(context), self_(self), bounds_(bounds) {}

    // Adds the execution results of the next block to the cache. The cache is cleared first if that block does not
    // directly follow the last cached one, or if `results` is null.
    void add(std::shared_ptr<const kvstore::BlockResults> results);
    void clear();
    // A list of block execution results, used to carry the cache's content across a membership change. results()
    // exports the list from the old epoch's cache. inherit() imports it into the new epoch's cache, which signs the
    // results again for that epoch (protocol rule G14). A gap in block heights normally clears the cache, but the first
    // add() after an import may skip heights without clearing the cache.
    using Results = std::vector<std::shared_ptr<const kvstore::BlockResults>>;
    [[nodiscard]] Results results() const;
    void inherit(const Results& results);

    // Returns the receipt (a signed proof of the result) for one of the client's own operations. Each block is signed
    // only once. Errors:
    // - Errc::unavailable: the block is not executed yet, or the signer refused. The client may retry.
    // - Errc::not_found: the block was evicted from the cache or does not contain the operation.
    [[nodiscard]] Result<wire::ReceiptAnswer> answer(const consensus::ClientId& client, const wire::ReceiptAsk& request,
                                                     const crypto::Signer& signer);

    [[nodiscard]] std::size_t heights() const { return pages_.size(); }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    struct Page {
        std::shared_ptr<const kvstore::BlockResults> results;
        std::size_t bytes = 0;
        std::optional<kvstore::ReceiptTree> tree;
        std::optional<crypto::Signature> signature;
    };

    consensus::ClusterContext context_;
    consensus::ReplicaIndex self_;
    ReceiptBounds bounds_;
    std::deque<Page> pages_;  // One entry per cached block, in ascending order of height.
    bool may_skip_ = false;
    std::size_t bytes_ = 0;
};

}  // namespace loyal::replica
