// What execution rules 4 brought, where the reference model does not reach: rights, bounds, retries, authors.
#include <gtest/gtest.h>

#include "kvstore/state/key_reader.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

class StateMachineFeatureVersion4 : public testing::Test {
 protected:
    std::vector<Outcome> by(char client, std::vector<Operation> operations,
                            std::uint8_t feature_version = consensus::feature_version_newest) {
        const test::Submission submission{test::key_of(client), ++sessions, 1, std::move(operations)};
        const auto parent = machine.chain().empty() ? nullptr : machine.chain().back();
        return machine
            .execute(
                test::block_on(parent, {test::envelope_of(submission)}, test::start_ms + sessions, {}, feature_version))
            .replies.at(0)
            .outcomes;
    }
    void fill(std::uint64_t keys) {
        std::vector<Operation> txns((keys + limits::txn_parts_max - 1) / limits::txn_parts_max, Txn{});
        for (std::uint64_t i = 0; i < keys; ++i) {
            std::get<Txn>(txns[i / limits::txn_parts_max]).then.emplace_back(test::put(std::to_string(++filled), ""));
        }
        ASSERT_EQ(by('a', txns).back().status, Status::ok);
    }
    static Range selection() { return {.begin = {}, .end = Bytes(), .limit = 1, .selection = Selection{}}; }
    static Txn swap(std::string_view value) {
        return {{}, {Put{.key = bytes_of("k"), .value = bytes_of(value), .want_previous = true}}, {}};
    }
    const Txn compare_all{{Compare{{}, CompareTarget::version, Relation::less, 9, {}, Bytes()}}, {}, {}};

    test::Machine machine;
    std::uint64_t sessions = 0, filled = 0;
};

TEST_F(StateMachineFeatureVersion4, a_request_that_needs_version_4_is_rejected_whole_in_a_block_of_version_3) {
    const std::vector<Operation> all{selection(),
                                     swap("v"),
                                     compare_all,
                                     Txn{{}, {}, {Txn{}}},
                                     Txn{{}, {}, {}, true},
                                     Put{.key = bytes_of("k"), .value = {}, .keep_value = true},
                                     Put{.key = bytes_of("k"), .value = {}, .keep_lease = true},
                                     Txn{{}, {Delete{.key = bytes_of("k"), .want_previous = true}}, {}},
                                     Range{.begin = bytes_of("k"), .history = true, .authors = true},
                                     LeaseQuery{LeaseId(1), {}, 0, bytes_of("k")}};
    for (const Operation& operation : all) {
        EXPECT_EQ(by('a', {test::put("k", "v"), operation}, 3).front().status, Status::invalid);
    }
    for (const Operation& operation : all) {
        EXPECT_EQ(by('a', {test::put("k", "v"), operation}).front().status, Status::ok);
    }
}

TEST_F(StateMachineFeatureVersion4, operations_that_reveal_keys_need_read_permission) {
    const Txn erase{{}, {Delete{.key = bytes_of("k"), .want_previous = true}}, {}};
    (void)by('o', {RightGrant{"w", bytes_of("a"), right_read}});
    Txn compare = compare_all;
    compare.compares[0].key = bytes_of("a");
    for (const Txn& txn : {swap("v"), erase, compare, Txn{{}, {}, {swap("v")}}}) {
        EXPECT_EQ(by('w', {txn}).front().status, Status::denied);
        EXPECT_EQ(by('a', {txn}).front().status, Status::ok);
    }
}

TEST_F(StateMachineFeatureVersion4, a_retried_nested_transaction_returns_the_branches_that_it_took) {
    Txn txn{{}, {test::put("k", std::string(100, 'v')), test::get("k")}, {}};
    TxnPath path{true, {}};
    for (std::uint64_t i = 2; i < limits::txn_parts_max; ++i) {
        txn.then.emplace_back(
            Txn{{Compare{bytes_of("k"), CompareTarget::version, Relation::equal, i % 3, {}}}, {}, {}});
        path.inner.push_back(i % 3 == 0);
    }
    const test::Submission submission{.operations = {txn}};
    EXPECT_TRUE(test::must(decode_txn_result(machine.submit(submission).at(0).result)).parts);
    machine.flush();
    EXPECT_EQ(test::must(decode_txn_result(machine.submit(submission).at(0).result)),
              (TxnResult{true, std::nullopt, path}));
}

TEST_F(StateMachineFeatureVersion4, sorting_or_comparing_a_range_with_too_many_keys_is_refused) {
    fill(range_count_max / 2);
    fill(range_count_max / 2);
    EXPECT_EQ(machine.read(selection()).total, range_count_max);
    EXPECT_EQ(by('a', {compare_all}).front().status, Status::ok);
    fill(1);
    Range sorted = selection();
    if (!tests_format_2()) {  // In key order, format 3 reads only the page, and counts the rest without a scan.
        EXPECT_EQ(machine.read(sorted).total, range_count_max + 1);
        sorted.selection->order = SortBy::modified;
    }
    EXPECT_EQ(machine.read(sorted), (RangeResult{{}, true}));
    EXPECT_EQ(by('a', {compare_all}).front().status, Status::too_large);
}

// A record that is dropped leaves a mark in the overlay until that is written, which each replica does when it likes.
TEST_F(StateMachineFeatureVersion4, flushing_to_disk_does_not_change_whether_range_reads_hit_the_per_block_scan_limit) {
    fill(2 * block_scan_max / limits::envelope_ops_max);
    machine.flush();
    (void)by('a', {Delete{{}, Bytes()}});
    (void)by('a', {Compact{machine->revision()}});
    const std::vector<Operation> reads(limits::envelope_ops_max, test::between("", ""));
    const Status unwritten = by('a', reads, consensus::feature_version_etcd).back().status;
    machine.flush();
    EXPECT_EQ(by('a', reads, consensus::feature_version_etcd).back().status, unwritten);
}

TEST_F(StateMachineFeatureVersion4, a_history_read_returns_the_author_of_each_version_on_request) {
    (void)by('a', {test::put("k", "1")}, 3);
    (void)by('a', {test::put("k", "2")});
    (void)by('b', {test::del("k")});
    (void)by('w', {Put{bytes_of("k"), {}, {}, 1'000}});
    for (std::uint64_t seconds = 1; seconds < 6; ++seconds) {
        (void)machine.execute_at({}, test::start_ms + 1'000 * seconds);
    }
    machine.flush();
    machine.reopen();
    for (const bool asked : {false, true}) {
        std::string authors;
        for (const Item& item : machine.read({.begin = bytes_of("k"), .history = true, .authors = asked}).items) {
            authors += item.author.empty() ? "-" : item.author;
        }
        EXPECT_EQ(authors, asked ? "-wba-" : "-----");
    }
}

}  // namespace
}  // namespace loyal::kvstore
