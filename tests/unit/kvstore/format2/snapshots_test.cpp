// Snapshots: the state after a block that asked for one, at any height, beside the checkpoints.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <chrono>

#include "tests/unit/kvstore/checkpoint_support.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::must;
using test::test_interval;

RC_GTEST_PROP(StateSnapshotsProperty, match_the_state_at_their_height_despite_later_writes_and_crashes, ()) {
    test::Chain chain(true);
    test::CheckpointedReplica replica(chain);
    for (int steps = test::pick(20, 80); steps > 0; --steps) {
        switch (test::pick(0, 8)) {
            case 0: replica.flush(); break;
            case 1:
            case 2:
            case 3: (void)must(replica.checkpoints().work(test::pick<std::size_t>(1, 40))); break;
            case 4:
                if (test::one_in(4)) {
                    replica.crash(test::pick<std::size_t>(0, 3));
                }
                break;
            default: (void)replica.execute(); break;
        }
        for (const StateRoot& root : replica.checkpoints().roots()) {
            RC_ASSERT(root == chain.root(root.height.value));
        }
        const auto snapshot = replica.checkpoints().snapshot();
        if (!snapshot || !snapshot->whole) {
            continue;
        }
        RC_ASSERT(snapshot->state == chain.root(snapshot->state.height.value));
        const bool is_newest = must(read_snapshot(*must(replica.store().begin_read()))) == snapshot->state.height;
        if (is_newest) {
            RC_ASSERT(replica.served(snapshot->state) == chain.records(snapshot->state.height.value));
        } else if (snapshot->state.height.value % test_interval != 0) {
            RC_ASSERT(replica.checkpoints().leaves(snapshot->state.height, 0).error().code == Errc::not_found);
        }
    }
}

// A replica that executes what its test says.
class Replica {
 public:
    explicit Replica(std::uint64_t interval = limits::checkpoint_interval_default,
                     std::chrono::milliseconds rest = CheckpointOptions().snapshot_rest) {
        StateMachineOptions options = test::machine_with_checkpoints();
        options.checkpoints = interval;
        machine = must(StateMachine::open(store, std::move(options)));
        checkpoints = must(Checkpoints::open(
            store, {test::test_salt, interval, rest, StateFormats::always(StateFormat::linked_tables)}));
    }
    Outcome execute(char client, const Operation& operation, std::uint64_t after_ms = 1) {
        test::Submission submission;
        submission.key = test::key_of(client);
        submission.seq0 = submission.ack_low = machine->executed().value + 1;
        submission.operations = {operation};
        submission.not_after = consensus::Hlc(now_ms + after_ms + 1'000, std::uint16_t{0});
        return execute({test::envelope_of(submission)}, after_ms).replies.at(0).outcomes.at(0);
    }
    ExecutedBlock execute(const std::vector<consensus::Envelope>& envelopes, std::uint64_t after_ms = 1) {
        if (machine->freeze_due()) {
            flush();
        }
        now_ms += after_ms;
        block = test::block_on(block, envelopes, now_ms);
        return must(machine->execute(*block));
    }
    void execute_empty(std::size_t blocks) {
        for (std::size_t i = 0; i < blocks; ++i) {
            (void)execute({});
        }
    }
    void flush() {
        if (machine->freeze()) {
            must(machine->write_frozen(Durability::synced));
            machine->drop_frozen();
        }
    }
    void work_all() {
        flush();
        while (must(checkpoints->work(100))) {
        }
    }
    // What was changed since the snapshot.
    [[nodiscard]] bool keeps_records() const {
        const test::MemoryStore::Table& kept = store.tables.at(pre_table);
        return kept.lower_bound(pre_key(snapshot_base(Height(0)), {})) != kept.end();
    }

    test::MemoryStore store;
    std::unique_ptr<StateMachine> machine;
    std::unique_ptr<Checkpoints> checkpoints;
    consensus::BlockPtr block;
    std::uint64_t now_ms = test::start_ms;
};

// A cluster with the default interval, just begun.
TEST(StateStoreSnapshot, can_be_taken_and_read_before_the_first_checkpoint) {
    Replica replica;
    EXPECT_EQ(replica.execute('a', test::put("k", "old")).status, Status::ok);
    EXPECT_EQ(replica.execute('a', SnapshotTake{}).status, Status::denied);
    const Outcome taken = replica.execute('o', SnapshotTake{});
    EXPECT_EQ(taken.status, Status::ok);
    ASSERT_TRUE(replica.machine->freeze_due());
    EXPECT_EQ(replica.execute('o', SnapshotTake{}).status, Status::exhausted) << "so soon after another one";
    EXPECT_EQ(replica.execute('a', test::put("k", "new")).status, Status::ok);
    replica.work_all();
    EXPECT_TRUE(replica.checkpoints->roots().empty());
    const auto snapshot = replica.checkpoints->snapshot();
    ASSERT_TRUE(snapshot && snapshot->whole);
    EXPECT_EQ(snapshot->state.height, taken.height);
    const LeafName name = leaf_name(test::test_salt, StateTable::keys, view_of("k"));
    const auto records = must(replica.checkpoints->records(taken.height, {name}, 1000));
    EXPECT_EQ(string_of(must(decode_key_record(records.at(0).content)).value), "old");
    EXPECT_EQ(replica.execute('o', SnapshotTake{}, limits::snapshot_pause_ms).status, Status::ok);
}

// A replica that is ready early waits for the others.
TEST(StateStoreSnapshot, a_snapshot_is_kept_while_it_is_being_requested_and_expires_once_requests_stop) {
    Replica replica;
    (void)replica.execute('o', SnapshotTake{});
    for (int i = 0; i < 3; ++i) {
        replica.work_all();
        ASSERT_TRUE(replica.checkpoints->snapshot()) << i;
        replica.execute_empty(5'000);
    }
    replica.work_all();
    replica.execute_empty(8'200);
    replica.work_all();
    EXPECT_FALSE(replica.checkpoints->snapshot()) << "nobody has asked for long";
}

TEST(StateStoreSnapshot, is_dropped_on_low_disk_space_unless_it_was_read_recently) {
    for (const bool is_read : {true, false}) {
        Replica replica(limits::checkpoint_interval_default, is_read ? std::chrono::hours(1) : std::chrono::hours(0));
        (void)replica.execute('a', test::put("k", "old"));
        (void)replica.execute('o', SnapshotTake{});
        replica.work_all();
        (void)replica.execute('a', test::put("k", "new"));
        replica.work_all();
        ASSERT_TRUE(replica.keeps_records());
        (void)must(replica.checkpoints->give_back_room());
        replica.work_all();
        EXPECT_EQ(replica.checkpoints->snapshot().has_value(), is_read);
        EXPECT_EQ(replica.keeps_records(), is_read);
    }
}

// Each is overtaken by the next one before its digests are whole.
TEST(StateStoreSnapshot, frequent_snapshots_do_not_starve_checkpoints) {
    Replica replica(test_interval);
    test::Submission submission;
    for (int i = 0; i < 200; ++i) {
        submission.operations.emplace_back(test::put("k" + std::to_string(i), "v"));
    }
    (void)replica.execute({test::envelope_of(submission)});
    for (int i = 0; i < 60; ++i) {
        ASSERT_EQ(replica.execute('o', SnapshotTake{}, limits::snapshot_pause_ms).status, Status::ok);
        replica.flush();
        for (int step = 0; step < 4; ++step) {
            (void)must(replica.checkpoints->work(10));
        }
    }
    EXPECT_FALSE(replica.checkpoints->roots().empty());
    replica.work_all();
    const auto snapshot = replica.checkpoints->snapshot();
    EXPECT_TRUE(snapshot && snapshot->whole);
}

// Release 2c1d6a4 found it malformed, with everything else in its envelope.
TEST(StateStoreSnapshot, is_an_invalid_operation_at_feature_version_0) {
    test::Machine machine(test::in_format(StateFormat::linked_tables));
    test::Submission submission;
    submission.key = test::key_of('o');
    submission.operations = {test::put("k", "v"), SnapshotTake{}};
    const auto executed = machine.execute(
        test::block_on(nullptr, {test::envelope_of(submission)}, test::start_ms, consensus::View(0), 0));
    for (const Outcome& outcome : executed.replies.at(0).outcomes) {
        EXPECT_EQ(outcome.status, Status::invalid);
    }
    EXPECT_EQ(machine.value("k"), std::nullopt);
}

}  // namespace
}  // namespace loyal::kvstore
