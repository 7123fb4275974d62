#include "kvstore/operation/operation.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include "base/limits.h"
#include "kvstore/operation/branches.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::between;
using test::cas;
using test::del;
using test::get;
using test::put;

Bytes some_bytes(std::size_t min, std::size_t max) {
    const auto size = *rc::gen::inRange<std::size_t>(min, max + 1);
    return *rc::gen::container<Bytes>(size, rc::gen::arbitrary<std::uint8_t>());
}

LeaseId some_lease() {
    return LeaseId(*rc::gen::inRange<std::uint64_t>(1, 1'000));
}

Put some_put() {
    Put put{some_bytes(1, 40), some_bytes(0, 200)};
    switch (*rc::gen::inRange(0, 3)) {
        case 0: put.lease = some_lease(); break;
        case 1: put.ttl_ms = limits::lease_ttl_ms_min; break;
        default: break;
    }
    if (*rc::gen::arbitrary<bool>()) {
        put.fence = Fence{some_bytes(1, 40), 3};
    }
    return put;
}

Txn some_txn() {
    Txn txn;
    txn.compares.push_back({some_bytes(1, 40), CompareTarget::version, Relation::greater, 5, {}});
    txn.compares.push_back({some_bytes(1, 40), CompareTarget::value, Relation::less, 0, some_bytes(0, 40)});
    txn.then.emplace_back(some_put());
    txn.then.emplace_back(Range{some_bytes(1, 40)});
    txn.otherwise.emplace_back(Delete{some_bytes(1, 40), some_bytes(0, 40)});
    return txn;
}

Operation some_operation() {
    switch (*rc::gen::inRange(0, 13)) {
        case 0: return some_put();
        case 1: return Delete{some_bytes(1, 40)};
        case 2: {
            CompareAndSet operation;
            operation.key = some_bytes(1, 40);
            if (*rc::gen::arbitrary<bool>()) {
                operation.expect = some_bytes(0, 50);
            }
            if (*rc::gen::arbitrary<bool>()) {
                operation.value = some_bytes(0, 50);
            }
            return operation;
        }
        case 3: return some_txn();
        case 4: return LeaseGrant{*rc::gen::inRange(limits::lease_ttl_ms_min, limits::lease_ttl_ms_max)};
        case 5: return LeaseRevoke{some_lease()};
        case 6: return LeaseKeepAlive{some_lease()};
        case 7: return LockAcquire{some_bytes(1, 40), some_lease(), some_bytes(0, 40)};
        case 8: return LockRelease{some_bytes(1, 40), some_lease()};
        case 9:
            return Compact{Revision(*rc::gen::inRange<std::uint64_t>(1, 1'000)), *rc::gen::arbitrary<bool>(),
                           *rc::gen::arbitrary<bool>()};
        case 10: return LeaseQuery{some_lease(), {}, 7};
        case 11: return LockQuery{some_bytes(1, 40)};
        default: {
            Range range;
            const bool has_end = *rc::gen::arbitrary<bool>();
            range.begin = some_bytes(has_end ? 0 : 1, 40);
            if (has_end) {
                range.end = some_bytes(0, 40);
            }
            range.limit = *rc::gen::arbitrary<std::uint32_t>();
            range.reverse = *rc::gen::arbitrary<bool>();
            range.keys_only = *rc::gen::arbitrary<bool>();
            range.count_only = *rc::gen::arbitrary<bool>();
            return range;
        }
    }
}

// Each operation's own bytes are its encoding.
Bytes encode_again(const std::vector<EncodedOperation>& decoded) {
    Bytes all;
    for (const EncodedOperation& each : decoded) {
        const Bytes encoded = encode_operation(each.operation);
        RC_ASSERT(encoded == Bytes(each.bytes.begin(), each.bytes.end()));
        all.insert(all.end(), encoded.begin(), encoded.end());
    }
    return all;
}

RC_GTEST_PROP(KvOperations, decode_to_what_was_encoded, ()) {
    std::vector<Operation> operations(*rc::gen::inRange<std::size_t>(1, 10));
    for (Operation& operation : operations) {
        operation = some_operation();
    }
    const Bytes bytes = encode_operations(operations);
    const auto decoded = decode_operations(bytes, operations.size());
    RC_ASSERT(decoded.has_value());
    RC_ASSERT(encode_again(*decoded) == bytes);
    RC_ASSERT(!decode_operations(bytes, operations.size() + 1).has_value());
    RC_ASSERT(!decode_operations(ByteView(bytes).first(bytes.size() - 1), operations.size()).has_value());
}

// Whatever is accepted re-encodes to itself: there is one encoding of each value.
RC_GTEST_PROP(KvOperations, accept_one_encoding_only, ()) {
    Bytes bytes = encode_operations({some_operation()});
    const auto at = *rc::gen::inRange<std::size_t>(0, bytes.size());
    bytes[at] = *rc::gen::arbitrary<std::uint8_t>();
    if (const auto decoded = decode_operations(bytes, 1)) {
        RC_ASSERT(encode_again(*decoded) == bytes);
    }
}

TEST(KvOperations, an_empty_key_is_refused) {
    for (const Operation& operation : std::vector<Operation>{put("", "v"), del(""), cas("", "a", "b"), get("")}) {
        EXPECT_FALSE(decode_operations(encode_operations({operation}), 1));
    }
    EXPECT_TRUE(decode_operations(encode_operations({between("", "")}), 1));
}

TEST(KvOperations, oversized_keys_and_values_are_rejected) {
    const std::string key(limits::tree_key_bytes_max, 'k');
    const std::string value(limits::value_bytes_max, 'v');
    EXPECT_TRUE(decode_operations(encode_operations({put(key, value)}), 1));
    const std::string half(limits::early_value_bytes_max, 'v');
    EXPECT_TRUE(decode_operations(encode_operations({cas(key.substr(0, limits::key_bytes_max), half, half)}), 1));
    EXPECT_FALSE(decode_operations(encode_operations({put("k", value + "v")}), 1));

    Bytes long_key = encode_operations({put(key, "")});
    long_key[2] = static_cast<std::uint8_t>(long_key[2] + 1);  // one byte more, taken from the value's length
    EXPECT_FALSE(decode_operations(long_key, 1));
}

TEST(KvOperations, decoding_rejects_an_operation_count_of_zero_or_above_the_limit) {
    const Bytes bytes = encode_operations({del("k")});
    EXPECT_FALSE(decode_operations(bytes, 0));
    EXPECT_FALSE(decode_operations(bytes, limits::envelope_ops_max + 1));
}

TEST(KvOperations, unknown_kinds_and_flags_are_refused) {
    for (const Operation& operation : std::vector<Operation>{put("k", "v"), del("k"), cas("k", {}, "v"), get("k")}) {
        Bytes bytes = encode_operations({operation});
        bytes[1] = static_cast<std::uint8_t>(bytes[1] | 0x80U);
        EXPECT_FALSE(decode_operations(bytes, 1));
        bytes[1] = static_cast<std::uint8_t>(bytes[1] & 0x7FU);
        bytes[0] = 99;
        EXPECT_FALSE(decode_operations(bytes, 1));
    }
}

TEST(KvOperations, the_query_decoder_accepts_a_range_read_and_rejects_a_put) {
    Range range = between("a", "z");
    range.limit = 7;
    range.reverse = true;
    const auto decoded = decode_query(encode_query(range));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(encode_query(*decoded), encode_query(range));
    EXPECT_FALSE(decode_query(encode_operations({put("k", "v")})));
}

TEST(KvOperations, nested_transactions_are_accepted_only_within_the_depth_and_size_limits) {
    Txn txn;
    txn.then.resize(limits::txn_parts_max, put("k", "v"));
    EXPECT_TRUE(decode_operations(encode_operations({txn}), 1));
    txn.then.emplace_back(put("k", "v"));
    EXPECT_FALSE(decode_operations(encode_operations({txn}), 1));
    EXPECT_FALSE(check_operation(txn));

    const auto around = [](const Txn& inner) { return Txn{{}, {inner}, {}}; };
    txn.then.pop_back();
    Txn outer = around(txn);
    EXPECT_TRUE(decode_operations(encode_operations({outer}), 1));
    outer.then.emplace_back(get("k"));
    Txn deepest;
    for (std::size_t depth = 0; depth < limits::txn_depth_max; ++depth) {
        deepest = around(deepest);
    }
    const auto repeated = [](const Txn& inner, std::size_t count) { return std::vector<TxnOperation>(count, inner); };
    const auto doubled = [](const Txn& inner) { return Txn{{}, {inner}, {inner}}; };
    Txn bushy;
    while (shape_of(doubled(bushy)).nodes <= limits::txn_nodes_max) {
        bushy = doubled(bushy);
    }
    for (const Txn& right : {deepest, bushy, Txn{{}, repeated(around({}), 64), {}}}) {
        EXPECT_TRUE(decode_operations(encode_operations({right}), 1));
        EXPECT_TRUE(check_operation(right));
    }
    for (const Txn& wrong : {outer, around(deepest), doubled(bushy), Txn{{}, repeated(around({}), 65), {}}}) {
        EXPECT_FALSE(decode_operations(encode_operations({wrong}), 1));
        EXPECT_FALSE(check_operation(wrong));
    }
}

RangeResult some_result() {
    RangeResult result;
    for (int i = 0; i < 3; ++i) {
        Item item;
        item.key = bytes_of("key" + std::to_string(i));
        item.value = bytes_of("value");
        item.revision = Revision(7);
        item.created = Revision(3);
        item.version = 2;
        item.timestamp = consensus::Hlc(123);
        result.items.push_back(item);
    }
    result.count = 3;
    result.more = true;
    return result;
}

TEST(RangeResultEncoding, round_trip_and_reject_truncated_input) {
    const RangeResult result = some_result();
    const Bytes bytes = encode_range_result(result);
    const auto decoded = decode_range_result(bytes);
    ASSERT_TRUE(decoded);
    EXPECT_EQ(*decoded, result);
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        EXPECT_FALSE(decode_range_result(ByteView(bytes).first(size)));
    }
}

TEST(RangeResultEncoding, a_huge_count_of_items_is_refused_before_it_is_allocated) {
    Bytes bytes = encode_range_result(RangeResult{});
    bytes[9] = bytes[10] = bytes[11] = bytes[12] = 0xFF;
    EXPECT_FALSE(decode_range_result(bytes));
}

TEST(OperationResultDigest, the_digest_of_an_operation_result_changes_if_any_field_changes) {
    Outcome outcome;
    outcome.result = bytes_of("r");
    const auto digest = outcome_digest(outcome);
    const auto changed = [&](auto change) {
        Outcome other = outcome;
        change(other);
        return outcome_digest(other);
    };
    EXPECT_NE(digest, changed([](Outcome& o) { o.seq = consensus::Seq(1); }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.height = consensus::Height(1); }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.view = consensus::View(1); }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.hlc = consensus::Hlc(1); }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.revision = Revision(1); }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.status = Status::mismatch; }));
    EXPECT_NE(digest, changed([](Outcome& o) { o.result.clear(); }));
}

}  // namespace
}  // namespace loyal::kvstore
