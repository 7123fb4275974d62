// Operations, queries and what answers them, as clients and replicas send them: no input crashes a decoder, and what is
// accepted re-encodes to the same bytes.
#include <cstdlib>

#include "kvstore/journal/journal.h"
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

loyal::Bytes encode_copy(const JournalCopy& copy) {
    return encode_journal_copy(encode_journal_entry(copy.entry), copy.kept);
}

// A fuzzer cannot guess a commitment, so this makes the copy of a put, which must decode only with its own value.
void check_copy_of(JournalEntry put) {
    const SaltedValue kept{put.commitment, put.key};
    put.commitment = journal_commitment(kept);
    loyal::Bytes copy = encode_journal_copy(encode_journal_entry(put), kept);
    const auto decoded = decode_journal_copy(copy);
    expect_same(copy, decoded, encode_copy);
    copy.back() ^= 1U;
    if (!decoded || decode_journal_copy(copy)) {
        std::abort();
    }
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
    expect_same(bytes, decode_approval_report(bytes), encode_approval_report);
    expect_same(bytes, decode_proposal_report(bytes), encode_proposal_report);
    expect_same(bytes, decode_share_report(bytes), encode_share_report);
    expect_same(bytes, decode_obstacle(bytes), encode_obstacle);
    expect_same(bytes, decode_closed_prefixes(bytes), encode_closed_prefixes);
    expect_same(bytes, decode_journal_list(bytes), encode_journal_list);
    expect_same(bytes, decode_journal_copy(bytes), encode_copy);
    const auto entry = decode_journal_entry(bytes);
    expect_same(bytes, entry, encode_journal_entry);
    if (entry && entry->kind == JournalEntry::Kind::put) {
        check_copy_of(*entry);
    }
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
