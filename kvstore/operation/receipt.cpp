#include "kvstore/operation/receipt.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/canonical.h"
#include "kvstore/operation/result_tree.h"

namespace loyal::kvstore {

namespace {

// Length of the longest Merkle path in a tree with limits::block_ops_max leaves.
constexpr std::size_t path_max = 12;
static_assert(limits::block_ops_max <= std::size_t{1} << path_max);
// A compare-and-set with two values is the largest operation, one page the largest result.
constexpr std::size_t operation_bytes_max = limits::envelope_bytes_max;
constexpr std::size_t result_bytes_max = limits::range_bytes_max + 64;

std::unexpected<Error> refuse_receipt(const char* why) {
    return fail(Errc::invalid_argument, std::string("invalid receipt: ") + why);
}

Result<ByteView> encoding_of(const ExecutedOperationRef& executed) {
    if (executed.count == 1) {
        return executed.operations;
    }
    const auto operations = decode_operations(executed.operations, executed.count);
    if (!operations || executed.index >= operations->size()) {
        return fail(Errc::corrupted, "cannot decode the operations of an executed envelope");
    }
    return (*operations)[executed.index].bytes;
}

// Returns true if the receipt's operation decodes and, for a successful range read, so does its result.
bool is_readable(const Receipt& receipt) {
    const auto operations = decode_operations(receipt.operation, 1);
    if (!operations) {
        return false;
    }
    const bool answered =
        std::holds_alternative<Range>(operations->front().operation) && receipt.outcome.status == Status::ok;
    return !answered || decode_range_result(receipt.outcome.result).has_value();
}

}  // namespace

Bytes encode_receipt(const Receipt& receipt) {
    const Outcome& outcome = receipt.outcome;
    crypto::CanonicalWriter out(256 + receipt.operation.size() + outcome.result.size() + receipt.path.size() * 32);
    out.raw(receipt.client.bytes).number(receipt.session.value).sized(receipt.operation);
    out.number(outcome.seq.value).number(outcome.height.value).number(outcome.view.value).number(outcome.hlc.packed);
    out.number(outcome.revision.value).number(std::to_underlying(outcome.status)).sized(outcome.result);
    out.number(receipt.leaf).number(receipt.leaves).number(static_cast<std::uint8_t>(receipt.path.size()));
    for (const crypto::Digest& digest : receipt.path) {
        out.digest(digest);
    }
    return out.digest(receipt.previous).digest(receipt.block_id).digest(receipt.effects).take();
}

Result<Receipt> decode_receipt(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    Receipt receipt;
    const ByteView client = in.raw(receipt.client.bytes.size());
    std::ranges::copy(client, receipt.client.bytes.begin());
    receipt.session = consensus::SessionId(in.number<std::uint64_t>());
    const ByteView operation = in.sized(operation_bytes_max);
    Outcome& outcome = receipt.outcome;
    outcome.seq = consensus::Seq(in.number<std::uint64_t>());
    outcome.height = consensus::Height(in.number<std::uint64_t>());
    outcome.view = consensus::View(in.number<std::uint64_t>());
    outcome.hlc = consensus::Hlc(in.number<std::uint64_t>());
    outcome.revision = Revision(in.number<std::uint64_t>());
    outcome.status = static_cast<Status>(in.number<std::uint8_t>());
    const ByteView result = in.sized(result_bytes_max);
    receipt.leaf = in.number<std::uint32_t>();
    receipt.leaves = in.number<std::uint32_t>();
    const auto steps = in.number<std::uint8_t>();
    if (!in.ok()) {
        return refuse_receipt("it is truncated or has an invalid length field");
    }
    if (steps > path_max) {
        return refuse_receipt("its Merkle path is longer than any block allows");
    }
    receipt.path.resize(steps);
    for (crypto::Digest& digest : receipt.path) {
        digest = in.digest();
    }
    receipt.previous = in.digest();
    receipt.block_id = in.digest();
    receipt.effects = in.digest();
    if (!in.finish()) {
        return refuse_receipt(in.ok() ? "there are extra bytes at the end" : "it is truncated");
    }
    receipt.operation.assign(operation.begin(), operation.end());
    outcome.result.assign(result.begin(), result.end());
    if (!is_readable(receipt)) {
        return refuse_receipt("its operation or result is malformed");
    }
    if (!executed_digest_of(receipt)) {
        return refuse_receipt("its Merkle path does not match its leaf index");
    }
    return receipt;
}

std::optional<crypto::Digest> executed_digest_of(const Receipt& receipt) {
    const crypto::Digest leaf = result_leaf(receipt.client, receipt.session, receipt.operation, receipt.outcome);
    const auto root = root_over(leaf, receipt.leaf, receipt.leaves, receipt.path);
    if (!root) {
        return std::nullopt;
    }
    return execution_digest({receipt.previous, receipt.block_id, *root, receipt.effects});
}

Result<ReceiptTree> receipt_tree(const BlockResults& results) {
    std::vector<crypto::Digest> leaves;
    leaves.reserve(results.operations.size());
    for (const ExecutedOperationRef& of : results.operations) {
        const ByteView operation = TRY(encoding_of(of));
        leaves.push_back(result_leaf(of.client, of.session, operation, of.outcome));
    }
    ReceiptTree made{ResultTree(std::move(leaves)), {}};
    ExecutionOpening opening = results.opening;
    opening.results_root = made.tree.root();
    made.digest = execution_digest(opening);
    return made;
}

Result<Receipt> make_receipt(const BlockResults& results, const ResultTree& tree, std::uint32_t index) {
    LOYAL_ASSERT(index < results.operations.size(), "the result index must be within the block");
    const ExecutedOperationRef& of = results.operations[index];
    const ByteView operation = TRY(encoding_of(of));
    return Receipt{of.client,
                   of.session,
                   {operation.begin(), operation.end()},
                   of.outcome,
                   index,
                   tree.count(),
                   tree.path(index),
                   results.opening.previous,
                   results.opening.block_id,
                   results.opening.effects};
}

}  // namespace loyal::kvstore
