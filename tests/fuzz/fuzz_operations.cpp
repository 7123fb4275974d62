// Operations, queries and what answers them, as clients and replicas send them: no input crashes a decoder, and what is
// accepted re-encodes to the same bytes.
#include <cstdlib>

#include "kvstore/operation/operation.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/tree/read_result.h"

namespace {

using namespace loyal::kvstore;

template <class Decoded, class Encode>
void expect_same(loyal::ByteView bytes, const Decoded& decoded, Encode encode) {
    if (!decoded) {
        return;
    }
    const loyal::Bytes encoded = encode(*decoded);
    if (encoded.size() != bytes.size() || !std::equal(encoded.begin(), encoded.end(), bytes.begin())) {
        std::abort();
    }
}

// Each of them alone; their bytes are what lies between one and the next.
loyal::Bytes encode_each(const std::vector<EncodedOperation>& operations) {
    loyal::Bytes all;
    for (const EncodedOperation& each : operations) {
        const loyal::Bytes encoded = encode_operation(each.operation);
        if (!std::equal(encoded.begin(), encoded.end(), each.bytes.begin(), each.bytes.end())) {
            std::abort();
        }
        all.insert(all.end(), encoded.begin(), encoded.end());
    }
    return all;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) {
        return 0;
    }
    const std::size_t count = data[0];
    const loyal::ByteView bytes(data + 1, size - 1);
    expect_same(bytes, decode_operations(bytes, count), encode_each);
    expect_same(bytes, decode_query(bytes), encode_query);
    expect_same(bytes, decode_query_answer(bytes), encode_query_answer);
    expect_same(bytes, decode_range_result(bytes), encode_range_result);
    expect_same(bytes, decode_count(bytes), encode_count);
    expect_same(bytes, decode_lock_place(bytes), encode_lock_place);
    expect_same(bytes, decode_lease_report(bytes), encode_lease_report);
    expect_same(bytes, decode_lock_report(bytes), encode_lock_report);
    expect_same(bytes, decode_txn_result(bytes), encode_txn_result);
    expect_same(bytes, decode_client_report(bytes), encode_client_report);
    expect_same(bytes, decode_usage_report(bytes), encode_usage_report);
    expect_same(bytes, decode_exceeded_quota(bytes), encode_exceeded_quota);
    expect_same(bytes, decode_proposal(bytes), encode_proposal);
    expect_same(bytes, decode_rule_book(bytes), encode_rule_book);
    expect_same(bytes, decode_violation(bytes), encode_violation);
    if (const Seal seal = seal_in(bytes); seal != Seal()) {
        expect_same(bytes, &seal, [&](const Seal& decoded) {
            loyal::Bytes author;
            append_author(author, author_name(bytes), decoded);
            return author;
        });
    }
    // Only a page of versions may be hashed in parts, and it must decode.
    if (read_digest(bytes) != loyal::crypto::digest_of("read", bytes) && !decode_read_result(bytes)) {
        std::abort();
    }
    return 0;
}
