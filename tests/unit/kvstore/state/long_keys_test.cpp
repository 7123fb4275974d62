// Keys of more than 480 bytes: format 2 rejects them, and format 3 stores them within the limits on work and size.
#include "kvstore/operation/long_keys.h"

#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/format_machine.h"

namespace loyal::kvstore::test {
namespace {

constexpr std::size_t longest_size = limits::tree_key_bytes_max;

std::string padded(std::string key, std::size_t size = longest_size) {
    key.resize(size, 'p');
    return key;
}

// Returns one operation for each field that holds a key.
std::vector<Operation> operations_with(const std::string& text) {
    const Bytes key = bytes_of(text);
    const Fence fence{key, 1};
    const auto nested = [](TxnOperation step) { return Txn{{}, {}, {Txn{{}, {std::move(step)}, {}}}}; };
    return {LockAcquire{key, LeaseId(1)},
            LockQuery{key},
            put(text, "v"),
            get(text),
            between(text, ""),
            between("a", text),
            cas(text, "v", "w"),
            Put{.key = {'a'}, .value = {}, .fence = fence},
            CompareAndSet{.key = {'b'}, .fence = fence},
            Delete{.key = {'a'}, .fence = fence},
            del(text),
            Delete{{'a'}, key},
            Txn{{Compare{.key = key, .value = {}}}, {}, {}},
            Txn{{Compare{.key = {'a'}, .value = {}, .end = key}}, {}, {}},
            nested(put(text, "v")),
            LeaseQuery{.lease = LeaseId(1), .after_key = key},
            LockRelease{key, LeaseId(1)},
            RightGrant{"a", key, right_read},
            RightRevoke{"a", key, right_read}};
}

void expect_all(FormatMachine& machine, std::size_t size, Status expected) {
    for (const Operation& operation : operations_with(padded("k", size))) {
        EXPECT_EQ(machine.run({operation}).at(0).status, expected) << size << " bytes, kind " << operation.index();
    }
}

void put_long_keys(FormatMachine& machine, int count, LeaseId lease = {}) {
    for (int first = 0; first < count; first += 200) {
        std::vector<Operation> puts;
        for (int i = first; i < std::min(count, first + 200); ++i) {
            puts.emplace_back(Put{bytes_of(padded("k" + std::to_string(10'000 + i))), {}, lease});
        }
        ASSERT_EQ(machine.run(std::move(puts)).back().status, Status::ok);
    }
}

TEST(StateMachineLongKeys, keys_over_480_bytes_are_rejected_until_the_first_block_in_state_format_3) {
    FormatMachine machine({consensus::Height(42)});
    machine.run({LeaseGrant{60'000}});
    expect_all(machine, limits::key_bytes_max, Status::ok);
    expect_all(machine, limits::key_bytes_max + 1, Status::invalid);
    EXPECT_EQ(machine->read(get(padded("k"))).error().code, Errc::unavailable);
    machine.run({put("a", "")});
    EXPECT_EQ(machine.run({put("a", ""), put(padded("k"), "")}).at(0).status, Status::invalid);
    ASSERT_EQ(machine->executed(), consensus::Height(41));
    expect_all(machine, limits::key_bytes_max + 1, Status::ok);
    expect_all(machine, longest_size, Status::ok);
}

TEST(StateMachineLongKeys,
     reading_an_overlong_key_in_state_format_2_fails_with_the_size_limit_and_the_upgrade_command) {
    FormatMachine machine(StateFormats::always(StateFormat::linked_tables));
    const Error error = machine->read(between("a", padded("k"))).error();
    EXPECT_EQ(error.code, Errc::invalid_argument);
    EXPECT_NE(error.message.find("at most 480"), std::string::npos) << error.message;
    EXPECT_NE(error.message.find("loyal members set state_format=3"), std::string::npos) << error.message;
}

TEST(StateMachineLongKeys, a_key_one_byte_over_the_limit_fails_validation_and_decoding) {
    for (const Operation& operation : operations_with(padded("k", longest_size + 1))) {
        EXPECT_FALSE(check_operation(operation)) << operation.index();
    }
    Bytes encoded = encode_operation(del(padded("k")));
    ASSERT_TRUE(decode_operations(encoded, 1));
    ++encoded[2];
    encoded.push_back('p');
    EXPECT_FALSE(decode_operations(encoded, 1));
}

TEST(StateMachineLongKeys, truncating_range_bounds_to_the_key_size_limit_does_not_change_which_valid_keys_match) {
    std::vector<Bytes> strings{{}};
    for (std::size_t i = 0; strings[i].size() < 3; ++i) {
        for (const int byte : {0, 1, 0xFF}) {
            Bytes longer = strings[i];
            longer.push_back(static_cast<std::uint8_t>(byte));
            strings.push_back(std::move(longer));
        }
    }
    for (const Bytes& begin : strings) {
        for (const Bytes& end : strings) {
            Bytes short_begin = begin, short_end = end;
            shorten_bounds(short_begin, short_end, 2);
            ASSERT_LE(std::max(short_begin.size(), short_end.size()), 2U);
            for (const Bytes& key : strings) {
                ASSERT_TRUE(key.size() > 2 || covers(begin, end, key) == covers(short_begin, short_end, key));
            }
        }
    }
}

TEST(StateMachineLongKeys, pagination_does_not_skip_longer_keys_that_have_a_480_byte_key_as_their_prefix) {
    FormatMachine machine(StateFormats::always(StateFormat::tree));
    const std::vector keys{padded("k", 480), padded("k", 481), padded("k"), std::string("l")};
    for (const std::string& key : keys) {
        machine.run({put(key, "")});
    }
    machine.flush();
    Range range = between("", "");
    range.limit = 1;
    for (const std::string& key : keys) {
        const RangeResult page = must(decode_range_result(machine.run({range}).at(0).result));
        ASSERT_EQ(keys_of(page), std::vector{key});
        range.begin = key_after(page.items.back().key);
    }
}

TEST(StateMachineLongKeys, lease_and_client_listings_are_paginated_when_long_keys_exceed_the_response_size_limit) {
    FormatMachine machine(StateFormats::always(StateFormat::tree));
    machine.run({LeaseGrant{60'000}});
    put_long_keys(machine, 600, LeaseId(1));
    LeaseQuery query{LeaseId(1)};
    const LeaseReport first = must(decode_lease_report(machine.run({query}).at(0).result));
    ASSERT_TRUE(first.more);
    query.after_key = first.keys.back();
    EXPECT_EQ(first.keys.size() + must(decode_lease_report(machine.run({query}).at(0).result)).keys.size(), 600U);

    for (char name = 'c'; name < 'm'; ++name) {
        std::vector<Operation> operations{ClientAdd{{name}, key_of(name)}};
        for (std::size_t i = 0; i < limits::grants_per_client_max; ++i) {
            operations.emplace_back(RightGrant{{name}, bytes_of(padded(std::to_string(i))), right_read});
        }
        ASSERT_EQ(machine.run(std::move(operations)).back().status, Status::ok);
    }
    const Outcome listed = machine.run({ClientQuery{}}).at(0);
    ASSERT_EQ(listed.status, Status::ok);
    EXPECT_TRUE(must(decode_client_report(listed.result)).more);
}

TEST(StateMachineLongKeys, deleting_long_keys_uses_more_of_the_work_budget_than_deleting_short_keys) {
    StateMachineOptions options = two_clients();
    options.work_limits.operation = 2'000;
    FormatMachine machine(StateFormats::always(StateFormat::tree), options);
    put_long_keys(machine, 100);
    for (int i = 0; i < 100; ++i) {
        machine.run({put(padded("s" + std::to_string(i), limits::key_bytes_max), "")});
    }
    EXPECT_EQ(machine.run({Delete{{'k'}, Bytes{'l'}}}).at(0).status, Status::too_large);
    EXPECT_EQ(machine.run({Delete{{'s'}, Bytes{'t'}}}).at(0).status, Status::ok);
}

TEST(StateMachineLongKeys, deleted_key_bytes_count_toward_the_byte_limit_of_a_block) {
    FormatMachine machine(StateFormats::always(StateFormat::tree));
    put_long_keys(machine, 4'700);  // They exceed 480 bytes by more than limits::replaced_block_bytes in total.
    const auto outcomes = machine.run({Delete{{'k'}, Bytes{'l'}}, put("a", "")});
    EXPECT_EQ(outcomes.at(0).status, Status::ok);
    EXPECT_EQ(outcomes.at(1).status, Status::no_session);
}

TEST(StateMachineLongKeys, only_a_small_batch_of_deletes_is_admitted_on_a_full_disk) {
    const auto takes = [](StateFormat format, std::size_t count) {
        FormatMachine machine(StateFormats::always(format));
        const Submission deletes{.operations = std::vector<Operation>(count, del(padded("k")))};
        return must(machine->admit(envelope_of(deletes))).needs_no_disk_space;
    };
    EXPECT_TRUE(takes(StateFormat::tree, 31));
    EXPECT_FALSE(takes(StateFormat::tree, 32));
    EXPECT_FALSE(takes(StateFormat::linked_tables, 1));
}

}  // namespace
}  // namespace loyal::kvstore::test
