// The work budget of a block: what it bounds, what a refused operation is told, and whom it must not affect.
#include "kvstore/state/block_budget.h"

#include <gtest/gtest.h>

#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

class BlockExecutionBudget : public testing::Test {
 protected:
    static constexpr WorkLimits small{64, 4'000, 5'000};

    static StateMachineOptions options() {
        StateMachineOptions made = test::two_clients();
        made.work_limits = small;
        made.session_bounds = {};
        return made;
    }
    consensus::Envelope from(char client, std::vector<Operation> operations) {
        return test::envelope_of({test::key_of(client), ++sessions, 1, std::move(operations)});
    }
    ExecutedBlock execute(const std::vector<consensus::Envelope>& envelopes) {
        const auto parent = machine.chain().empty() ? nullptr : machine.chain().back();
        const auto block = test::block_on(parent, envelopes, now_ms += step_ms, {}, feature_version);
        ExecutedBlock executed = machine.execute(block);
        EXPECT_TRUE(is_work_bounded(*block, executed.work, small)) << executed.work.operations.rows;
        return executed;
    }
    Outcome alone(const Operation& operation) { return execute({from('a', {operation})}).replies.at(0).outcomes.at(0); }
    static std::string key(std::size_t number) { return "k" + std::to_string(10'000 + number); }
    // Puts the keys `first` to `first + count - 1`, in blocks that are within the limits.
    void fill(std::size_t first, std::size_t count, LeaseId lease = {}) {
        for (std::size_t done = 0; done < count;) {
            std::vector<Operation> puts;
            for (; done < count && puts.size() < limits::envelope_ops_max; ++done) {
                puts.emplace_back(Put{bytes_of(key(first + done)), {}, lease});
            }
            ASSERT_EQ(execute({from('o', puts)}).replies.at(0).outcomes.back().status, Status::ok);
        }
    }
    void erase(std::size_t first, std::size_t count) {
        for (std::size_t at = first; at < first + count; at += 250) {
            ASSERT_EQ(alone(Delete{bytes_of(key(at)), bytes_of(key(at + 250))}).status, Status::ok);
        }
    }
    static Range plain_count() { return {.begin = bytes_of("k"), .end = bytes_of("l"), .count_only = true}; }
    // A count that scans its range. Format 3 scans only if the count is sorted or filtered.
    static Range count_all() {
        Range range = plain_count();
        if (!tests_format_2()) {
            range.selection = Selection{.order = SortBy::modified};
        }
        return range;
    }
    static Txn counts(std::size_t times) { return {{}, std::vector<TxnOperation>(times, count_all()), {}}; }
    static std::vector<Status> statuses(const Replies& replies) {
        std::vector<Status> all;
        for (const Outcome& outcome : replies.outcomes) {
            all.push_back(outcome.status);
        }
        return all;
    }
    static std::vector<TxnPart> parts(const Outcome& outcome) {
        return test::must(decode_txn_result(outcome.result)).parts.value();
    }

    test::Machine machine{options()};
    std::uint8_t feature_version = consensus::feature_version_newest;
    std::uint64_t sessions = 0, now_ms = test::start_ms, step_ms = 1;
};

TEST_F(BlockExecutionBudget, range_reads_in_a_transaction_count_toward_the_work_limit_from_feature_version_6) {
    feature_version = consensus::feature_version_block_budget - 1;
    fill(0, 500);
    const ExecutedBlock old = execute({from('r', {counts(128)})});
    EXPECT_GT(old.work.operations.rows, 128U * 500);
    EXPECT_EQ(std::get<RangeResult>(parts(old.replies.at(0).outcomes.at(0)).back()).count, 500U);

    feature_version = consensus::feature_version_block_budget;
    const ExecutedBlock now = execute({from('r', {counts(128)})});
    EXPECT_LE(now.work.operations.rows, small.operation);
    const auto answers = parts(now.replies.at(0).outcomes.at(0));
    EXPECT_EQ(std::get<RangeResult>(answers.front()).count, 500U);
    EXPECT_EQ(std::get<RangeResult>(answers.back()), (RangeResult{{}, true})) << "the client reads it afterwards";
    EXPECT_FALSE(is_work_bounded(*machine.chain().back(), old.work, small));
}

TEST_F(BlockExecutionBudget, operations_deferred_for_lack_of_budget_execute_when_retried) {
    fill(0, 500);
    const auto envelope = from('a', {counts(6), counts(6), test::put("after", "1")});
    EXPECT_EQ(statuses(execute({envelope}).replies.at(0)),
              (std::vector{Status::ok, Status::no_session, Status::no_session}));
    EXPECT_EQ(machine.value("after"), std::nullopt);
    EXPECT_EQ(test::must(machine->admit(envelope)).verdict, Admission::admit);
    EXPECT_EQ(statuses(execute({envelope}).replies.at(0)), std::vector(3, Status::ok));
}

TEST_F(BlockExecutionBudget, a_client_that_exhausts_its_work_budget_does_not_reduce_the_budget_of_another_client) {
    fill(0, 500);
    const std::vector<Operation> greedy(limits::envelope_ops_max, count_all());
    const Txn most = counts(tests_format_2() ? 7 : 3);  // Format 3 charges for a key's entry and for its version.
    const ExecutedBlock block = execute({from('r', greedy), from('r', greedy), from('a', {most})});
    EXPECT_EQ(block.replies.at(1).outcomes.back().status, Status::too_large);
    EXPECT_TRUE(block.replies.at(1).outcomes.back().result.empty()) << "so the client asks again";
    EXPECT_EQ(std::get<RangeResult>(parts(block.replies.at(2).outcomes.at(0)).back()).count, 500U);
}

TEST_F(BlockExecutionBudget, plain_writes_and_small_transactions_succeed_when_the_shared_budget_is_exhausted) {
    fill(0, 500);
    const std::vector<Operation> greedy(20, count_all());
    const Txn update{{Compare{bytes_of(key(1)), CompareTarget::version, Relation::greater, 0, {}}},
                     {test::put(key(1), "new"), test::get(key(1))},
                     {}};
    std::vector<Operation> plain(250, test::put("p", "v"));
    plain.insert(plain.end(), {test::cas("p", "v", "w"), test::del("p"), LeaseGrant{5'000}, update, counts(1)});
    const Replies replies = execute({from('r', greedy), from('b', greedy), from('a', plain)}).replies.at(2);
    std::vector<Status> expected(plain.size(), Status::ok);
    expected.back() = Status::no_session;
    EXPECT_EQ(statuses(replies), expected);
    EXPECT_EQ(std::get<RangeResult>(parts(replies.outcomes.at(253)).back()).items.at(0).value, bytes_of("new"));
}

TEST_F(BlockExecutionBudget, one_client_that_overwrites_many_large_values_does_not_block_other_writers) {
    test::Machine real;
    const std::string large(limits::value_bytes_max, 'v');
    ASSERT_EQ(real.one(test::put("large", large)).status, Status::ok);
    ASSERT_EQ(real.one(test::put("other", large)).status, Status::ok);
    const std::vector<Operation> rewrites(20, Put{.key = bytes_of("large"), .value = {}, .keep_value = true});
    const Txn replace{{}, {test::put("other", "small")}, {}};
    const ExecutedBlock block = real.execute({from('a', rewrites), from('b', {test::put("p", "v"), replace})});
    EXPECT_EQ(block.replies.at(0).outcomes.back().status, Status::no_session);
    EXPECT_EQ(statuses(block.replies.at(1)), std::vector(2, Status::ok));
}

// With the real limits. Client 'a' replaces `mebibytes` of values before each block's other operations.
class ExhaustedBlockBudget : public BlockExecutionBudget {
 protected:
    void SetUp() override { ASSERT_EQ(real.one(test::put("large", large)).status, Status::ok); }
    Replies behind(std::size_t mebibytes, std::vector<Operation> operations) {
        const std::vector<Operation> rewrites(mebibytes,
                                              Put{.key = bytes_of("large"), .value = {}, .keep_value = true});
        return real.execute({from('a', rewrites), from('b', std::move(operations))}).replies.at(1);
    }
    // Grants lease 1 to client 'b', with `count` keys.
    void lease_keys(std::size_t count, const std::string& value) {
        ASSERT_EQ(statuses(behind(1, {LeaseGrant{60'000}})), std::vector{Status::ok});
        for (std::size_t i = 0; i < count; ++i) {
            const Put put{bytes_of(key(i)), bytes_of(value), LeaseId(1)};
            ASSERT_EQ(statuses(behind(1, {put})), std::vector{Status::ok});
        }
    }
    static std::uint64_t count_in(const Outcome& outcome) {
        return test::must(decode_range_result(outcome.result)).count;
    }

    test::Machine real;
    const std::string large = std::string(limits::value_bytes_max, 'v');
};

TEST_F(ExhaustedBlockBudget, operations_that_overwrite_few_bytes_still_execute_after_a_block_reaches_its_byte_limit) {
    std::vector<Operation> operations(10, Txn{});
    for (std::size_t i = 0; i < 1'000; ++i) {
        std::get<Txn>(operations[i / 100]).then.emplace_back(test::put(key(i), "v"));
    }
    operations.insert(operations.end(), {counts(2), Delete{bytes_of("k"), bytes_of("l")}});
    const Replies replies = behind(16, operations);
    ASSERT_EQ(statuses(replies), std::vector(12, Status::ok));
    EXPECT_EQ(std::get<RangeResult>(parts(replies.outcomes.at(10)).back()).count, 1'000U);
    EXPECT_EQ(replies.outcomes.at(11).result, encode_count(1'000));
}

TEST_F(ExhaustedBlockBudget,
       a_block_at_its_byte_limit_executes_one_large_overwrite_by_another_client_and_defers_the_next) {
    lease_keys(3, large);
    const Put rewrite{.key = bytes_of("large"), .value = {}, .keep_value = true};
    Txn much;
    for (std::size_t i = 0; i < 17; ++i) {
        ASSERT_EQ(real.one(test::put("m" + key(i), large)).status, Status::ok);
        much.then.emplace_back(Put{.key = bytes_of("m" + key(i)), .value = {}, .keep_value = true});
    }
    const Delete all{bytes_of("k"), bytes_of("l")};
    for (const Operation& operation : std::vector<Operation>{all, Txn{{}, {all}, {}}, LeaseRevoke{LeaseId(1)}}) {
        const ExecutedBlock block = real.execute({from('a', std::vector<Operation>(16, rewrite)), from('a', {much}),
                                                  from('o', {much}), from('b', {operation}), from('b', {rewrite})});
        EXPECT_EQ(statuses(block.replies.at(1)), std::vector{Status::no_session}) << "this client filled the block";
        EXPECT_EQ(statuses(block.replies.at(2)), std::vector{Status::ok});
        EXPECT_EQ(statuses(block.replies.at(3)), std::vector{Status::no_session}) << operation.index();
        EXPECT_EQ(statuses(block.replies.at(4)), std::vector{Status::ok}) << "small writes still fit";
        EXPECT_EQ(real.read(count_all()).count, 3U);
    }
    EXPECT_EQ(statuses(behind(16, {LeaseRevoke{LeaseId(1)}})), std::vector{Status::ok});
    EXPECT_EQ(real.read(count_all()).count, 0U);
}

TEST_F(ExhaustedBlockBudget, revoking_a_lease_with_many_large_values_does_not_defer_a_large_write_in_the_same_block) {
    lease_keys(17, large);
    const Put rewrite{.key = bytes_of("large"), .value = {}, .keep_value = true};
    Txn much;
    for (std::size_t i = 0; i < 3; ++i) {
        ASSERT_EQ(real.one(test::put("m" + key(i), large)).status, Status::ok);
        much.then.emplace_back(Put{.key = bytes_of("m" + key(i)), .value = {}, .keep_value = true});
    }
    const ExecutedBlock block = real.execute(
        {from('a', std::vector<Operation>(16, rewrite)), from('b', {LeaseRevoke{LeaseId(1)}}), from('o', {much})});
    EXPECT_EQ(statuses(block.replies.at(1)), std::vector{Status::ok});
    EXPECT_EQ(statuses(block.replies.at(2)), std::vector{Status::ok});
}

TEST_F(ExhaustedBlockBudget, a_lease_revoke_deletes_the_attached_keys_before_the_next_operation) {
    lease_keys(2, "v");
    const Replies replies = behind(16, {LeaseRevoke{LeaseId(1)}, count_all()});
    ASSERT_EQ(statuses(replies), std::vector(2, Status::ok));
    EXPECT_EQ(count_in(replies.outcomes.at(1)), 0U);
}

TEST_F(ExhaustedBlockBudget, a_lease_revoke_that_exhausts_the_block_budget_still_deletes_all_attached_keys) {
    lease_keys(3, large);
    const Replies replies = behind(15, {LeaseRevoke{LeaseId(1)}, count_all()});
    ASSERT_EQ(statuses(replies), std::vector(2, Status::ok));
    EXPECT_EQ(count_in(replies.outcomes.at(1)), 0U);
}

TEST_F(BlockExecutionBudget, listing_leases_after_the_highest_id_returns_none_from_feature_version_6) {
    const LeaseQuery behind_all{{}, LeaseId(UINT64_MAX)};
    feature_version = consensus::feature_version_block_budget - 1;
    ASSERT_EQ(alone(LeaseGrant{60'000}).status, Status::ok);
    EXPECT_EQ(test::must(decode_lease_report(alone(behind_all).result)).leases.size(), 1U);
    feature_version = consensus::feature_version_block_budget;
    EXPECT_EQ(alone(behind_all).result, encode_lease_report({}));
    EXPECT_EQ(machine.ask(behind_all).result, encode_lease_report({}));
}

TEST_F(BlockExecutionBudget, a_client_with_large_responses_leaves_capacity_for_other_clients) {
    test::Machine real;
    ASSERT_EQ(real.one(test::put("large", std::string(limits::value_bytes_max, 'v'))).status, Status::ok);
    std::vector<consensus::Envelope> envelopes;
    for (const char client : std::string_view("rrrrrrrrrra")) {
        envelopes.push_back(from(client, {test::get("large")}));
    }
    const ExecutedBlock block = real.execute(envelopes);
    EXPECT_EQ(statuses(block.replies.at(9)), std::vector{Status::too_large});
    EXPECT_EQ(statuses(block.replies.at(10)), std::vector{Status::ok});
}

TEST_F(BlockExecutionBudget, a_write_above_the_work_limit_fails_and_changes_nothing) {
    ASSERT_EQ(alone(LeaseGrant{60'000}).status, Status::ok);
    fill(0, 500, LeaseId(1));
    const Revision before = machine->revision();
    const Delete all{bytes_of("k"), bytes_of("l")};
    const Compare each{bytes_of("k"), CompareTarget::version, Relation::equal, 1, {}, bytes_of("l")};
    for (const Operation& operation :
         std::vector<Operation>{all, LeaseRevoke{LeaseId(1)}, Txn{{}, {test::put("p", "v"), all}, {}},
                                Txn{{}, {Txn{std::vector(20, each), {test::put("p", "v")}, {}}}, {}}}) {
        EXPECT_EQ(alone(operation).status, Status::too_large) << operation.index();
    }
    EXPECT_EQ(machine->revision(), before);
}

// The tests above use small limits.
TEST_F(BlockExecutionBudget, the_default_limits_allow_the_largest_range_delete_and_lease_revoke) {
    for (const Operation& operation : std::vector<Operation>{
             Txn{{}, {Delete{bytes_of("k"), bytes_of("l"), {}, true}}, {}}, LeaseRevoke{LeaseId(1)}}) {
        test::Machine real;
        ASSERT_EQ(real.one(LeaseGrant{60'000}).status, Status::ok);
        std::vector<Operation> txns(limits::lease_keys_max / 100, Txn{});
        for (std::size_t i = 0; i < limits::lease_keys_max; ++i) {
            std::get<Txn>(txns[i / 100]).then.emplace_back(Put{bytes_of(key(i)), {}, LeaseId(1)});
        }
        ASSERT_EQ(real.execute({from('a', txns)}).replies.at(0).outcomes.back().status, Status::ok);
        EXPECT_EQ(real.one(operation).status, Status::ok);
        EXPECT_EQ(real.read(count_all()).count, 0U);
    }
}

TEST_F(BlockExecutionBudget, a_read_over_many_deleted_keys_returns_a_partial_page_or_a_limit_error) {
    if (!tests_format_2()) {
        feature_version = consensus::feature_version_live_scans - 1;  // Later versions skip deleted keys.
    }
    fill(0, 5'002);
    erase(1, 5'000);
    const RangeResult first = machine.read(test::between("k", "l"));
    EXPECT_EQ(test::keys_of(first), std::vector{key(0)});
    EXPECT_TRUE(first.more);

    const Range rest = test::between(key(1), "l");
    EXPECT_EQ(machine.ask(rest).status, Status::too_large);
    EXPECT_EQ(alone(rest).result, encode_count(small.operation)) << "so the client does not ask again";

    Range count = plain_count();
    const RangeResult part = machine.read(count);
    if (tests_format_2()) {
        ASSERT_TRUE(part.more);
        count.begin = key_after(part.items.at(0).key);
        EXPECT_EQ(part.count + machine.read(count).count, 2U);
    } else {
        EXPECT_EQ(part, (RangeResult{{}, false, 2}));
    }

    ASSERT_EQ(alone(Compact{machine->revision()}).status, Status::ok);
    EXPECT_EQ(test::keys_of(machine.read(rest)), std::vector{key(5'001)});
}

TEST_F(BlockExecutionBudget, historical_reads_are_charged_for_each_version_scanned) {
    const Revision first = alone(test::put("hot", "first")).revision;
    for (int block = 0; block < 20; ++block) {
        (void)execute({from('a', std::vector<Operation>(250, test::put("hot", "v")))});
    }
    for (const bool history : {false, true}) {
        Range read{.begin = bytes_of("hot"), .revision = first, .history = history};
        EXPECT_EQ(machine.ask(read).status, Status::too_large);
        read.revision = machine->revision().minus(tests_format_2() ? 1'000 : 750);  // Format 3 charges more.
        EXPECT_EQ(machine.ask(read).status, Status::ok);
    }
}

TEST_F(BlockExecutionBudget, large_values_are_charged_by_their_size) {
    ASSERT_EQ(alone(test::put("k", std::string(limits::value_bytes_max, 'v'))).status, Status::ok);
    const ExecutedBlock block = execute({from('a', std::vector<Operation>(200, test::cas("k", "other", "v")))});
    EXPECT_EQ(block.replies.at(0).outcomes.back().status, Status::no_session);
    EXPECT_LT(block.work.operations.bytes, 30 * limits::value_bytes_max);
}

// The budget cannot charge for these markers, because each replica flushes them at another time.
class RangeReadTombstones : public BlockExecutionBudget, public testing::WithParamInterface<std::uint8_t> {};
INSTANTIATE_TEST_SUITE_P(Version, RangeReadTombstones,
                         testing::Values(consensus::feature_version_block_budget, consensus::feature_version_newest));

TEST_P(RangeReadTombstones, repeated_range_reads_scan_each_deletion_marker_only_once) {
    feature_version = GetParam();
    fill(0, 1'000);
    machine.flush();
    erase(0, 1'000);
    ASSERT_EQ(alone(Compact{machine->revision()}).status, Status::ok);
    for (const bool reverse : {false, true}) {
        const Range all{.begin = bytes_of("k"), .end = bytes_of("l"), .reverse = reverse};
        const ExecutedBlock block = execute({from('r', std::vector<Operation>(200, all))});
        EXPECT_EQ(block.replies.at(0).outcomes.back().status, Status::ok);
        EXPECT_GE(block.work.operations.markers, reverse ? 200U : 1'000U);
        EXPECT_LE(block.work.operations.markers, 1'200U);
    }
    fill(500, 1);
    EXPECT_EQ(test::keys_of(machine.read(test::between("k", "l"))), std::vector{key(500)});
}

TEST_F(BlockExecutionBudget, the_locks_of_an_expired_lease_are_released_over_several_blocks) {
    ASSERT_EQ(alone(LeaseGrant{1'000}).status, Status::ok);
    for (std::size_t block = 0; block < 8; ++block) {
        std::vector<Operation> locks;
        for (std::size_t i = 0; i < 250; ++i) {
            locks.emplace_back(LockAcquire{bytes_of(key(block * 250 + i)), LeaseId(1)});
        }
        ASSERT_EQ(execute({from('a', locks)}).replies.at(0).outcomes.back().status, Status::ok);
    }
    step_ms = limits::lease_step_ms_max;
    std::size_t busy_blocks = 0;
    for (int block = 0; block < 10; ++block) {
        const std::uint64_t rows = execute({}).work.total.rows;
        EXPECT_LE(rows, small.operation);
        busy_blocks += rows > 100 ? 1 : 0;
    }
    EXPECT_GT(busy_blocks, 1U);
    EXPECT_EQ(machine.ask(LeaseQuery{LeaseId(1)}).status, Status::no_lease);
    EXPECT_TRUE(test::must(decode_lock_report(machine.ask(LockQuery{bytes_of(key(1'999))}).result)).queue.empty());
}

}  // namespace
}  // namespace loyal::kvstore
