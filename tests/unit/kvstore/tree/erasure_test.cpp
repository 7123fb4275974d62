// The rounds of erasure: when execution begins them and asks for blocks, and what the Reclaimer leaves in the file.
#include "kvstore/state/erasure.h"

#include <gtest/gtest.h>

#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/state/reclaimer.h"
#include "kvstore/tree/tree_reader.h"
#include "tests/unit/kvstore/file_search.h"
#include "tests/unit/kvstore/tree/tree_support.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::files_with;
using test::filled_with;
using test::must;

constexpr std::uint64_t erasure_interval = 40;

// One replica's state, whose checkpoints become stable as in a cluster.
class DeletedDataWipe : public testing::Test {
 protected:
    explicit DeletedDataWipe(std::uint64_t interval = erasure_interval) : grid_(interval) { open(StateFormat::tree); }

    void open(StateFormat format) {
        StateMachineOptions options = test::two_clients();
        options.checkpoints = grid_;
        options.formats = StateFormats::always(format);
        machine_ = must(StateMachine::open(*store_, options));
        checkpoints_ = must(Checkpoints::open(*store_, {{}, grid_, std::chrono::hours(9), options.formats}));
        reclaimer_ = {};
    }
    // Executes one block, and returns the status of its last operation.
    Status execute(std::vector<Operation> operations, char client = 'o') {
        std::vector<consensus::Envelope> envelopes;
        if (!operations.empty()) {
            envelopes.push_back(
                test::envelope_of({test::key_of(client), now_ms_, 1, std::move(operations), {now_ms_ + 9, 0}}));
        }
        last_ = test::block_on(last_, envelopes, ++now_ms_, {}, version_);
        const ExecutedBlock executed = must(machine_->execute(*last_));
        due_ = executed.due;
        if (executed.is_extra_checkpoint) {
            extras_.push_back(executed.height.value);
        }
        if (machine_->freeze_due()) {
            flush();
        }
        return executed.replies.empty() ? Status::ok : executed.replies.front().outcomes.back().status;
    }
    void flush() {
        if (machine_->freeze()) {
            must(machine_->write_frozen(Durability::lazy));
            machine_->drop_frozen();
        }
        do {
            while (must(checkpoints_->work(512))) {
            }
            for (const StateRoot& root : checkpoints_->roots()) {
                if (grid_.carrier_of(root.height) <= machine_->executed()) {
                    checkpoints_->release_below(root.height);
                }
            }
        } while (must(reclaimer_.step(*store_, *checkpoints_, log_erased_, local_time_ += std::chrono::seconds(1))));
    }
    // Lets time pass without clients, with the blocks that the state asks for. Returns their number.
    std::uint64_t idle(std::uint64_t ms) {
        const std::uint64_t end_ms = now_ms_ + ms;
        std::uint64_t blocks = 0;
        for (; due_ && due_->wall_ms() <= end_ms && blocks < 1'000; ++blocks) {
            now_ms_ = std::max(now_ms_, due_->wall_ms());
            execute({});
        }
        now_ms_ = std::max(now_ms_, end_ms);
        flush();
        flush();
        return blocks;
    }
    // The secret shares its segment with live values, and its deletion shares a history record with a newer change.
    Revision write_and_delete_secret() {
        execute({test::put("a", filled_with("kept", 9'000)), test::put("SECRET-key", "SECRET-value")});
        while (!grid_.has(machine_->executed())) {
            execute({});
        }
        execute({test::del("SECRET-key"), test::put("b", "newer")});
        return machine_->revision().minus(1);
    }
    [[nodiscard]] bool holds_secret() const { return !files_with(directory_.path(), "SECRET").empty(); }

    consensus::CheckpointGrid grid_;
    std::uint8_t version_ = consensus::feature_version_newest;
    std::vector<std::uint64_t> extras_;  // The heights of the extra checkpoints so far.
    test::TemporaryDirectory directory_;
    std::unique_ptr<LmdbStore> store_ =
        must(LmdbStore::open({directory_.path() / "kv", StateMachine::state_tables(StateFormat::tree), true}));
    std::unique_ptr<StateMachine> machine_;
    std::unique_ptr<Checkpoints> checkpoints_;
    Reclaimer reclaimer_;
    consensus::BlockPtr last_;
    std::uint64_t now_ms_ = test::start_ms;
    std::optional<consensus::Hlc> due_;
    Height log_erased_{UINT64_MAX};
    Reclaimer::Clock::time_point local_time_;
};

TEST_F(DeletedDataWipe, an_idle_cluster_wipes_compacted_values_from_disk_once_and_then_stops_requesting_blocks) {
    const Revision deleted = write_and_delete_secret();
    EXPECT_FALSE(due_);
    ASSERT_EQ(execute({Compact{deleted}}, 'a'), Status::ok);
    EXPECT_EQ(idle(2 * erasure_delay_ms - 10), 1U);
    EXPECT_TRUE(holds_secret());
    EXPECT_LE(idle(60'000), 2 * erasure_interval + 100);
    EXPECT_FALSE(holds_secret());
    EXPECT_EQ(reclaimer_.erased().revision, deleted);
    EXPECT_FALSE(due_);

    EXPECT_EQ(machine_->compacted(), deleted);
    const ChangePage page = must(machine_->changes({{deleted, UINT32_MAX}, {}, Bytes()}));
    ASSERT_EQ(page.changes.size(), 1U) << "the newer change in the same history record stays";
    (void)test::TreeContents::needed_in(*store_);
    execute({Compact{machine_->revision()}});
    flush();
    const auto txn = must(store_->begin_read());
    InnerNodeCache cache;
    const auto meta =
        find_in_tree(*txn, test::roots_in(*store_).current.node, tree_key(StateTable::meta, view_of(meta_key)), cache);
    EXPECT_EQ(must(decode_meta(must(meta).value())).history_bytes, 0U);
}

TEST_F(DeletedDataWipe, repeated_compactions_neither_postpone_wiping_deleted_values_from_disk_nor_cause_extra_blocks) {
    const Revision deleted = write_and_delete_secret();
    std::uint64_t blocks = 0;
    for (int hour = 1; hour < 32; ++hour) {
        execute({test::put("k", "v"), Compact{machine_->revision().next()}}, 'a');
        blocks += idle(3'600'000);
        EXPECT_EQ(reclaimer_.erased().revision >= deleted, hour >= 16) << hour;
    }
    EXPECT_LE(blocks, 2 * erasure_interval + 100);
}

TEST_F(DeletedDataWipe,
       a_requested_wipe_of_deleted_values_survives_a_restart_and_completes_only_once_the_wal_is_wiped) {
    const Compact erase{.revision = write_and_delete_secret(), .erase = true};
    EXPECT_EQ(execute({erase}, 'a'), Status::denied);
    EXPECT_EQ(execute({Compact{.revision = Revision(99), .erase = true}}), Status::future_revision);
    EXPECT_FALSE(due_);
    ASSERT_EQ(execute({Compact{erase.revision}}), Status::ok);
    ASSERT_EQ(execute({erase}), Status::ok);
    const Height round = machine_->executed();
    flush();
    open(StateFormat::tree);
    EXPECT_EQ(machine_->due({}), due_);
    log_erased_ = round.minus(1);
    idle(1'000);
    EXPECT_FALSE(holds_secret());
    EXPECT_EQ(reclaimer_.erased().height, Height(0));
    log_erased_ = round;
    flush();
    EXPECT_EQ(reclaimer_.erased().height, round);

    open(StateFormat::tree);
    flush();
    EXPECT_EQ(reclaimer_.erased().height, round);
    EXPECT_EQ(reclaimer_.passes(), 0U);
}

TEST_F(DeletedDataWipe, an_open_backup_snapshot_delays_wiping_deleted_values_from_disk_by_at_most_an_hour) {
    const Revision deleted = write_and_delete_secret();
    execute({SnapshotTake{}});
    execute({Compact{.revision = deleted, .erase = true}});
    for (int blocks = 0; due_ && blocks < 1'000; ++blocks) {
        (void)checkpoints_->tree(Height(erasure_interval));
        execute({});
    }
    flush();
    EXPECT_FALSE(checkpoints_->tree(Height(erasure_interval)));
    EXPECT_TRUE(checkpoints_->snapshot() && holds_secret());
    local_time_ += Reclaimer::snapshot_patience;
    flush();
    flush();
    EXPECT_FALSE(checkpoints_->snapshot() || holds_secret());
}

TEST_F(DeletedDataWipe, a_defragmentation_keeps_the_checkpoints) {
    execute({Compact{write_and_delete_secret().next()}});
    const std::uint64_t pass = reclaimer_.defragment();
    flush();
    EXPECT_EQ(reclaimer_.passes(), pass);
    EXPECT_TRUE(checkpoints_->tree(Height(erasure_interval)));
    (void)test::TreeContents::needed_in(*store_);
}

class DeletedDataWipeDefaults : public DeletedDataWipe {
 protected:
    DeletedDataWipeDefaults() : DeletedDataWipe(limits::checkpoint_interval_default) {}
};

TEST_F(DeletedDataWipeDefaults, a_scheduled_wipe_of_deleted_values_needs_only_one_extra_checkpoint_and_few_blocks) {
    const Revision deleted = write_and_delete_secret();
    idle(60'000);
    extras_.clear();  // The size of the log has triggered these.
    ASSERT_EQ(execute({Compact{deleted}}, 'a'), Status::ok);
    EXPECT_EQ(idle(2 * erasure_delay_ms - 10), 1U);
    EXPECT_TRUE(holds_secret());
    EXPECT_EQ(idle(60'000), 133U);
    EXPECT_FALSE(due_ || holds_secret());
    EXPECT_EQ(extras_, std::vector{machine_->executed().value - 34});
    EXPECT_EQ(reclaimer_.erased().revision, deleted);
    EXPECT_EQ(reclaimer_.passes(), 1U);
    open(StateFormat::tree);
    EXPECT_EQ(machine_->extra_checkpoint().value, extras_.at(0));
    EXPECT_FALSE(machine_->due({}));
}

TEST_F(DeletedDataWipeDefaults, wiping_deleted_values_waits_for_a_periodic_checkpoint_at_feature_version_6) {
    version_ = consensus::feature_version_extra_checkpoints - 1;
    const Compact erase{.revision = write_and_delete_secret(), .erase = true};
    const auto needs_no_disk_space = [&] {
        return must(machine_->admit(test::envelope_of({test::key_of('o'), 1, 1, {erase}, {now_ms_ + 9, 0}})))
            .needs_no_disk_space;
    };
    ASSERT_EQ(execute({erase}), Status::ok);
    EXPECT_EQ(idle(60'000), 1'000U);
    EXPECT_TRUE(extras_.empty() && holds_secret());
    EXPECT_FALSE(needs_no_disk_space());
    version_ = consensus::feature_version_extra_checkpoints;
    EXPECT_EQ(idle(60'000), 133U);
    EXPECT_FALSE(holds_secret());
    EXPECT_TRUE(needs_no_disk_space());
}

TEST_F(DeletedDataWipeDefaults, snapshots_for_merkle_proofs_need_no_backup_permission_but_have_a_stricter_rate_limit) {
    const SnapshotTake for_proof{.for_proof = true};
    EXPECT_EQ(execute({SnapshotTake{}}, 'a'), Status::denied);
    EXPECT_EQ(execute({for_proof}, 'a'), Status::ok);
    now_ms_ += limits::snapshot_pause_ms;
    EXPECT_EQ(execute({for_proof}, 'a'), Status::exhausted);
    EXPECT_EQ(execute({SnapshotTake{}}), Status::ok);
    now_ms_ += limits::proof_snapshot_pause_ms;
    version_ = consensus::feature_version_proof_snapshots - 1;
    EXPECT_EQ(execute({for_proof}, 'a'), Status::invalid);
}

class DataWipeNearCheckpoints : public DeletedDataWipe {
 protected:
    DataWipeNearCheckpoints() : DeletedDataWipe(150) {
        version_ = consensus::feature_version_byte_checkpoints - 1;  // The size of the log must add no checkpoints.
    }
};

// The rounds begin at many different distances from a regular checkpoint.
TEST_F(DataWipeNearCheckpoints, wiping_deleted_values_keeps_the_stable_checkpoint_until_a_newer_one_is_certified) {
    execute({test::put("k", "v")});
    Height stable, newest;
    for (std::uint64_t offset = 0; offset < 150; offset += 7) {
        while (machine_->executed().value % 150 != offset) {
            execute({});
        }
        flush();
        ASSERT_EQ(execute({Compact{.revision = Revision(1), .erase = true}}), Status::ok);
        const Height round = machine_->executed();
        while (due_) {
            execute({});
            const Height height = machine_->executed();
            if (!extras_.empty() && extras_.back() == height.value) {
                ASSERT_TRUE(grid_.fits_extra(height));
                const Height regular = grid_.up_to(height);
                stable = newest > regular ? newest : std::max(grid_.before(regular), newest);
                ASSERT_TRUE(stable == Height(0) || checkpoints_->tree(stable)) << offset;
                newest = height;
            }
        }
        ASSERT_LE(machine_->executed(), round.plus(165)) << offset;
        flush();
        flush();
        ASSERT_EQ(reclaimer_.erased().height, round) << offset;
    }
    EXPECT_EQ(extras_.size(), 22U);
}

TEST_F(DeletedDataWipe, a_request_to_wipe_deleted_values_from_disk_is_rejected_in_state_format_2) {
    open(StateFormat::linked_tables);
    execute({test::put("k", "v")});
    EXPECT_EQ(execute({Compact{.revision = Revision(1), .erase = true}}), Status::invalid);
    EXPECT_EQ(execute({Compact{Revision(1)}}), Status::ok);
    EXPECT_FALSE(due_);
}

}  // namespace
}  // namespace loyal::kvstore
