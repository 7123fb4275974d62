// What the history keeps of large values is bounded by what one block may replace, and never at the cost of others.
#include <gtest/gtest.h>

#include "kvstore/operation/operation.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::between;
using test::del;
using test::get;
using test::Machine;
using test::must;
using test::put;
using test::Submission;

constexpr std::size_t mib = std::size_t{1} << 20;
constexpr std::size_t block_values = limits::replaced_block_bytes / mib;

class StateMachineLargeValues : public testing::Test {
 protected:
    static std::string name(std::size_t i) { return "alice/" + std::to_string(1000 + i); }
    void put_large(std::size_t count, LeaseId lease = {}) {
        for (std::size_t i = 0; i < count; ++i) {
            Put large = put(name(i), std::string(mib, 'v'));
            large.lease = lease;
            ASSERT_EQ(machine.one(large).status, Status::ok);
        }
    }
    std::size_t left() {
        Range range = between("alice/", "alice0");
        range.count_only = true;
        return machine.read(range).count;
    }
    [[nodiscard]] QueryAnswer bob_at(Revision revision) const {
        Range range = get("bob");
        range.revision = revision;
        return machine.ask(range);
    }

    Machine machine;
};

TEST_F(StateMachineLargeValues, overwrites_and_deletes_do_not_compact_the_history_of_other_keys) {
    const Revision first = machine.one(put("bob", "1")).revision;
    machine.one(put("bob", "2"));
    put_large(6);
    Submission submission;
    for (std::size_t i = 0; i < 6; ++i) {
        submission.operations.emplace_back(i % 2 == 0 ? Operation(del(name(i))) : Operation(put(name(i), "small")));
    }
    for (const Outcome& outcome : machine.submit(submission)) {
        EXPECT_EQ(outcome.status, Status::ok);
    }
    const QueryAnswer answer = bob_at(first);
    ASSERT_EQ(answer.status, Status::ok);
    EXPECT_EQ(string_of(must(decode_range_result(answer.result)).items.at(0).value), "1");
    EXPECT_EQ(machine->compacted(), Revision(0));
}

// What release 2c1d6a4 ordered gives what it gave there.
TEST_F(StateMachineLargeValues, deletes_compact_the_history_of_other_keys_at_feature_version_0) {
    const Revision first = machine.one(put("bob", "1")).revision;
    machine.one(put("bob", "2"));
    put_large(6);
    Submission submission;
    for (std::size_t i = 0; i < 6; ++i) {
        submission.operations.emplace_back(del(name(i)));
    }
    machine.execute(test::block_on(machine.chain().back(), {test::envelope_of(submission)}, machine.now_ms() + 1,
                                   consensus::View(0), 0));
    EXPECT_EQ(bob_at(first).status, Status::compacted);
}

// There the values that ends of leases delete were counted with those of the block's operations.
TEST_F(StateMachineLargeValues, a_lease_expiry_compacts_the_history_at_feature_version_0) {
    const LeaseId lease(must(decode_count(machine.one(LeaseGrant{limits::lease_ttl_ms_min}).result)));
    put_large(2, lease);
    for (std::size_t i = 0; i < 3; ++i) {
        ASSERT_EQ(machine.one(put("bob" + std::to_string(i), std::string(mib, 'v'))).status, Status::ok);
    }
    Submission submission;
    for (std::size_t i = 0; i < 3; ++i) {
        submission.operations.emplace_back(put("bob" + std::to_string(i), "small"));
    }
    const auto executed =
        machine.execute(test::block_on(machine.chain().back(), {test::envelope_of(submission)},
                                       machine.now_ms() + limits::lease_ttl_ms_min, consensus::View(0), 0));
    EXPECT_EQ(left(), 0U);
    EXPECT_EQ(machine->compacted(), executed.revision);
}

TEST_F(StateMachineLargeValues, deletes_beyond_the_byte_limit_of_a_block_are_deferred_until_retried) {
    put_large(block_values + 4);
    Submission submission;
    for (std::size_t i = 0; i < block_values + 4; ++i) {
        submission.operations.emplace_back(del(name(i)));
    }
    submission.operations.emplace_back(get("bob"));
    const auto outcomes = machine.submit(submission);
    for (std::size_t i = 0; i < block_values + 4; ++i) {
        EXPECT_EQ(outcomes.at(i).status, i < block_values ? Status::ok : Status::no_session) << i;
    }
    EXPECT_EQ(outcomes.back().status, Status::ok) << "reads replace nothing";
    EXPECT_EQ(left(), 4U);
    EXPECT_EQ(must(machine->admit(test::envelope_of(submission))).verdict, Admission::admit);
    const auto again = machine.submit(submission);
    for (std::size_t i = 0; i < block_values + 4; ++i) {
        EXPECT_EQ(again.at(i).status, Status::ok) << i;
    }
    EXPECT_EQ(again.front(), outcomes.front()) << "each is executed once";
    EXPECT_EQ(left(), 0U);
}

TEST_F(StateMachineLargeValues, a_range_delete_of_too_many_bytes_is_rejected) {
    constexpr std::size_t most = limits::replaced_bytes_max / mib;
    put_large(most + 1);
    Txn txn;
    txn.then.emplace_back(Delete{bytes_of("alice/"), bytes_of("alice0")});
    for (const Operation& operation : {Operation(Delete{bytes_of("alice/"), bytes_of("alice0")}), Operation(txn)}) {
        EXPECT_EQ(machine.one(operation).status, Status::too_large);
        EXPECT_EQ(left(), most + 1);
    }
    EXPECT_EQ(machine.one(Delete{bytes_of("alice/"), bytes_of(name(most))}).status, Status::ok);
    EXPECT_EQ(left(), 1U);
}

TEST_F(StateMachineLargeValues, the_keys_of_a_revoked_lease_are_deleted_over_several_blocks) {
    const LeaseId lease(must(decode_count(machine.one(LeaseGrant{60'000}).result)));
    const LeaseId next(must(decode_count(machine.one(LeaseGrant{60'000}).result)));
    machine.one(LockAcquire{bytes_of("lock"), lease});
    machine.one(LockAcquire{bytes_of("lock"), next});
    constexpr std::size_t count = 2 * block_values + 4;
    put_large(count, lease);
    const Outcome revoked = machine.one(LeaseRevoke{lease});
    EXPECT_EQ(revoked.status, Status::ok);
    EXPECT_EQ(must(decode_count(revoked.result)), count);
    EXPECT_EQ(left(), 4U) << "one part by the operation, one at the end of its block";
    EXPECT_EQ(machine.one(LeaseKeepAlive{lease}).status, Status::no_lease) << "it is over all the same";
    EXPECT_EQ(left(), 0U);
    const LockReport lock = must(decode_lock_report(machine.ask(LockQuery{bytes_of("lock")}).result));
    ASSERT_EQ(lock.queue.size(), 1U);
    EXPECT_EQ(lock.queue.front().lease, next);
}

void compact_all(Machine& machine) {
    Submission compaction;
    compaction.key = test::key_of('o');
    compaction.operations = {Compact{machine->revision()}};
    ASSERT_EQ(machine.submit(compaction).at(0).status, Status::ok);
}

TEST_F(StateMachineLargeValues, values_that_are_deleted_and_compacted_in_one_flush_are_not_written_to_disk_again) {
    put_large(4);
    machine.flush();
    const std::uint64_t written = machine.store().written_bytes();
    machine.one(Delete{bytes_of("alice/"), bytes_of("alice0")});
    machine.one(put("bob", "1"));
    machine.one(put("carol", "1"));
    ASSERT_TRUE(machine->freeze());
    machine.one(put("bob", "2"));
    EXPECT_FALSE(machine->may_thaw()) << "it would only be larger";
    compact_all(machine);
    ASSERT_TRUE(machine->may_thaw());
    machine->thaw();
    machine.flush();
    EXPECT_LT(machine.store().written_bytes(), written + mib);
    const auto executed = machine->executed();
    machine.reopen();
    EXPECT_EQ(machine->executed(), executed);
    EXPECT_EQ(left(), 0U);
    EXPECT_EQ(machine.value("bob"), "2");
    EXPECT_EQ(machine.value("carol"), "1");
}

TEST(FrozenStateWriteBuffer, a_write_buffer_frozen_for_a_checkpoint_cannot_be_made_writable_again) {
    StateMachineOptions options = test::two_clients();
    options.checkpoints = 2;
    Machine machine(options);
    machine.one(put("bob", "1"));
    machine.one(put("bob", "2"));
    ASSERT_TRUE(machine->freeze());
    compact_all(machine);
    EXPECT_FALSE(machine->may_thaw());
}

}  // namespace
}  // namespace loyal::kvstore
