#include "replica/node/receipt_cache.h"

#include <algorithm>
#include <string>
#include <utility>

#include "consensus/receipt.h"

namespace loyal::replica {

void ReceiptCache::add(std::shared_ptr<const kvstore::BlockResults> results) {
    if (!results) {
        clear();
        return;
    }
    const consensus::Height next = pages_.empty() ? results->height : pages_.back().results->height.next();
    if (std::exchange(may_skip_, false) ? results->height < next : results->height != next) {
        clear();
    }
    const std::size_t bytes = results->bytes();
    pages_.push_back({std::move(results), bytes, std::nullopt, std::nullopt});
    bytes_ += bytes;
    while (pages_.size() > bounds_.heights_max || (bytes_ > bounds_.bytes_max && pages_.size() > 1)) {
        bytes_ -= pages_.front().bytes;
        pages_.pop_front();
    }
}

ReceiptCache::Results ReceiptCache::results() const {
    Results all;
    for (const Page& page : pages_) {
        all.push_back(page.results);
    }
    return all;
}

void ReceiptCache::inherit(const Results& results) {
    for (const auto& each : results) {
        add(each);
        may_skip_ = true;
    }
}

void ReceiptCache::clear() {
    pages_.clear();
    bytes_ = 0;
}

Result<wire::ReceiptAnswer> ReceiptCache::answer(const consensus::ClientId& client, const wire::ReceiptAsk& request,
                                                 const crypto::Signer& signer) {
    if (pages_.empty() || request.height > pages_.back().results->height) {
        return fail(Errc::unavailable,
                    "block " + std::to_string(request.height.value) + " has not been executed on this replica yet");
    }
    const consensus::Height first = pages_.front().results->height;
    if (request.height < first) {
        return fail(Errc::not_found, "this replica can issue receipts only from block " + std::to_string(first.value) +
                                         " onward; request a receipt soon after the write");
    }
    Page& page =
        *std::ranges::partition_point(pages_, [&](const Page& each) { return each.results->height < request.height; });
    const kvstore::BlockResults& results = *page.results;
    const auto found = std::ranges::find_if(results.operations, [&](const auto& each) {
        return each.client == client && each.session == request.session && each.outcome.seq == request.seq;
    });
    if (results.height != request.height || found == results.operations.end()) {
        return fail(Errc::not_found, "that block does not contain the requested operation of this client");
    }
    if (!page.tree) {
        page.tree = TRY(receipt_tree(results));
    }
    const auto index = static_cast<std::uint32_t>(found - results.operations.begin());
    auto receipt = TRY(make_receipt(results, page.tree->tree, index));
    if (!page.signature) {
        const Bytes content =
            consensus::receipt_content({{results.height, results.opening.block_id}, page.tree->digest, self_});
        const crypto::Signature signature =
            signer.sign(consensus::signed_bytes(context_, consensus::SignDomain::receipt, content));
        if (signature.is_zero()) {
            return fail(Errc::unavailable,
                        "this replica cannot sign a receipt for that block at the moment; try another replica");
        }
        page.signature = signature;
    }
    return wire::ReceiptAnswer{request.nonce, std::move(receipt), *page.signature};
}

}  // namespace loyal::replica
