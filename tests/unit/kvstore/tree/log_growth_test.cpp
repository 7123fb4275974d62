// The checkpoints that the log's size triggers, and the regular ones that stay readable beside them.
#include "kvstore/checkpoint/extra_checkpoints.h"

#include <gtest/gtest.h>

#include <random>

#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/state/erasure.h"
#include "kvstore/state/reclaimer.h"
#include "tests/unit/kvstore/tree/tree_support.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::must;

constexpr LogLimits small_log{100'000, 5'000};

// One replica's state, whose checkpoints become stable as in a cluster.
struct GrowingState {
    explicit GrowingState(std::uint64_t interval) : grid(interval) { open(); }

    void open() {
        StateMachineOptions options = test::two_clients();
        options.checkpoints = grid;
        options.formats = StateFormats::always(StateFormat::tree);
        options.session_bounds = {};  // Each block opens a session.
        options.history_revisions = 5;
        options.log_limits = small_log;
        machine = must(StateMachine::open(store, options));
        checkpoints = must(Checkpoints::open(store, {{}, grid, std::chrono::hours(9), options.formats}));
    }
    void execute(std::vector<Operation> operations, char client = 'o') {
        std::vector<consensus::Envelope> envelopes;
        if (!operations.empty()) {
            envelopes.push_back(
                test::envelope_of({test::key_of(client), now_ms, 1, std::move(operations), {now_ms + 9, 0}}));
        }
        last = test::block_on(last, envelopes, ++now_ms, {}, version);
        execute_last();
    }
    ExecutedBlock execute_last() {
        ExecutedBlock executed = must(machine->execute(*last));
        due = executed.due;
        if (executed.is_extra_checkpoint) {
            extras.push_back(executed.height);
        }
        if (machine->freeze_due()) {
            flush();
            is_flushing = machine->freeze();
        }
        return executed;
    }
    // Completes the flush that the last checkpoint began.
    void flush() {
        if (std::exchange(is_flushing, false)) {
            must(machine->write_frozen(Durability::lazy));
            machine->drop_frozen();
        }
        while (must(checkpoints->work(512))) {
        }
    }
    void write(int blocks, int keys, char client = 'o') {
        for (int i = 0; i < blocks; ++i) {
            execute({test::put(std::to_string(i % keys), std::string(2'000, 'v'))}, client);
        }
    }
    // Executes the blocks that the state asks for within a minute, and returns their number.
    int idle() {
        int blocks = 0;
        for (; due && due->wall_ms() < now_ms + 60'000 && blocks < 1'000; ++blocks) {
            now_ms = std::max(now_ms, due->wall_ms());
            execute({});
        }
        return blocks;
    }

    consensus::CheckpointGrid grid;
    std::uint8_t version = consensus::feature_version_byte_checkpoints;
    test::MemoryStore store;
    std::unique_ptr<StateMachine> machine;
    std::unique_ptr<Checkpoints> checkpoints;
    consensus::BlockPtr last;
    std::uint64_t now_ms = test::start_ms;
    std::optional<consensus::Hlc> due;
    std::vector<Height> extras;
    bool is_flushing = false;
};

TEST(LogSizeCheckpointTrigger, log_growth_from_overwrites_or_rejected_requests_triggers_checkpoints) {
    for (const char client : {'o', '?'}) {
        GrowingState state(8'192);
        state.write(350, 1, client);
        EXPECT_EQ(state.extras.size(), 3U) << client;
    }
}

TEST(LogSizeCheckpointTrigger, log_growth_triggers_no_checkpoint_until_the_upgrade_from_feature_version_7_to_8) {
    GrowingState state(8'192);
    state.version = consensus::feature_version_byte_checkpoints - 1;
    state.write(200, 1);
    EXPECT_EQ(state.idle(), 0);
    EXPECT_TRUE(state.extras.empty());
    ++state.version;
    state.execute({});
    EXPECT_EQ(state.idle(), 100);
    EXPECT_EQ(state.extras, std::vector{Height(201 + 66)});
}

TEST(LogSizeCheckpointTrigger, a_large_state_is_checkpointed_once_the_log_grows_to_the_state_size_or_writes_stop) {
    GrowingState state(8'192);
    state.write(400, 400);
    state.idle();
    state.extras.clear();
    state.write(300, 400);
    EXPECT_TRUE(state.extras.empty());
    const Height top = state.machine->executed();
    EXPECT_EQ(state.idle(), 101);
    EXPECT_EQ(state.extras, std::vector{top.plus(1 + 66)});
    state.write(500, 400);
    EXPECT_EQ(state.extras.size(), 2U);
}

TEST(LogSizeCheckpointTrigger, the_quiet_period_passes_while_the_timestamps_stand_still) {
    GrowingState state(8'192);
    state.version = consensus::feature_version_elapsed_time;
    state.write(400, 400);
    state.idle();
    state.extras.clear();
    state.write(300, 400);
    std::optional<std::uint64_t> wait_ms = 1'000;
    for (int blocks = 0; wait_ms && blocks < 200 && state.extras.empty(); ++blocks) {
        state.last = test::block_stating(state.last, 0, *wait_ms + 9);
        wait_ms = state.execute_last().wait_ms;
    }
    EXPECT_EQ(state.extras.size(), 1U);
}

TEST(LogSizeCheckpointTrigger,
     with_a_short_checkpoint_interval_a_large_log_triggers_empty_blocks_instead_of_extra_checkpoints) {
    GrowingState state(64);
    state.write(50, 1);
    state.idle();
    EXPECT_TRUE(state.extras.empty());
    EXPECT_EQ(state.machine->executed(), Height(3 * 64 + 2));
}

TEST(LogSizeCheckpointTrigger, a_regular_checkpoint_that_extra_ones_follow_is_released_but_its_root_is_remembered) {
    GrowingState state(400);
    state.write(800, 3);
    state.flush();
    const StateRoot regular{Height(800), must(state.checkpoints->peek_tree(Height(800))).root.node.digest};
    state.write(350, 3);
    state.flush();
    state.open();
    state.flush();
    EXPECT_FALSE(state.checkpoints->tree(Height(400)));
    EXPECT_FALSE(state.checkpoints->tree(Height(800)));
    EXPECT_TRUE(test::holds_only_what_is_needed(state.store));
    EXPECT_EQ(state.machine->regular_checkpoint(), regular);
}

TEST(LogSizeCheckpointTrigger, a_stream_of_small_deletes_does_not_postpone_the_checkpoint_that_is_due_when_puts_stop) {
    GrowingState state(8'192);
    state.write(400, 400);
    state.idle();
    state.extras.clear();
    state.write(100, 400);
    for (int block = 0; block < 130; ++block, state.now_ms += 100) {
        state.execute({test::del(std::string(400, 'k'))});
    }
    EXPECT_EQ(state.extras.size(), 1U);
}

TEST(LogSizeCheckpointTrigger,
     keys_written_before_feature_version_8_count_toward_the_state_size_estimate_once_overwritten) {
    GrowingState state(8'192);
    --state.version;
    state.write(400, 400);
    ++state.version;
    state.write(400, 400);
    state.idle();
    state.extras.clear();
    state.write(300, 400);
    EXPECT_TRUE(state.extras.empty());
}

TEST(LogSizeCheckpointTrigger, reading_newer_checkpoints_does_not_evict_an_older_checkpoint_that_is_being_fetched) {
    GrowingState state(8'192);
    state.write(250, 1);
    state.flush();
    state.checkpoints->note_backup(state.extras.at(0));
    ASSERT_TRUE(state.checkpoints->tree(state.extras.at(0)));
    while (state.extras.size() < 10) {
        ASSERT_TRUE(state.checkpoints->tree(state.extras.at(1)) && state.checkpoints->tree(state.extras.back()));
        state.write(100, 1);
        state.flush();
    }
    EXPECT_TRUE(state.checkpoints->tree(state.extras.at(0)));
    EXPECT_FALSE(state.checkpoints->tree(state.extras.at(2)));
}

TEST(LogSizeCheckpointTrigger, an_extra_checkpoint_outlives_newer_ones_for_2048_blocks_after_each_page_of_a_proof) {
    GrowingState state(8'192);
    state.write(150, 1);
    state.flush();
    const Height proven = state.extras.at(0);
    const auto is_readable_after = [&](int blocks) {
        state.write(blocks, 1);
        state.flush();
        return state.checkpoints->tree(proven).has_value();
    };
    EXPECT_TRUE(is_readable_after(0));
    EXPECT_TRUE(is_readable_after(1'900));
    EXPECT_TRUE(is_readable_after(1'900));
    EXPECT_GT(state.extras.size(), 30U);
    EXPECT_FALSE(is_readable_after(2'300));
}

TEST(LogSizeCheckpointTrigger, a_proof_keeps_its_checkpoint_only_if_more_pages_follow) {
    const auto is_kept_by = [](const PageRequest& request) {
        GrowingState state(8'192);
        state.write(150, 3);
        state.flush();
        StateProof proof;
        proof.vouched = SignedRoot{state.checkpoints->roots().front(), {}, {}};
        must(state.checkpoints->prove(request, *state.machine->clients()->find(test::client_of('o')), proof));
        state.write(300, 3);
        state.flush();
        return state.checkpoints->peek_tree(proof.root().height).has_value();
    };
    EXPECT_FALSE(is_kept_by({bytes_of("1")}));
    EXPECT_FALSE(is_kept_by({bytes_of("0"), bytes_of("9")}));
    EXPECT_TRUE(is_kept_by({bytes_of("0"), bytes_of("9"), 1}));
    EXPECT_TRUE(is_kept_by({bytes_of("0"), bytes_of("9"), 1, true}));
}

TEST(LogSizeCheckpointTrigger, checkpoint_heights_and_root_digests_do_not_depend_on_flush_timing_or_restarts) {
    GrowingState late(150), restarted(150);
    for (int block = 0; block < 500; ++block) {
        late.write(1, 1);
        restarted.write(1, 1);
        if (restarted.is_flushing) {
            restarted.flush();
            restarted.open();
        }
    }
    late.flush();
    EXPECT_EQ(late.extras, restarted.extras);
    EXPECT_EQ(late.checkpoints->roots().back(), restarted.checkpoints->roots().back());
}

TEST(LogSizeCheckpointTrigger,
     a_checkpoint_triggered_by_log_size_or_data_erasure_is_scheduled_only_after_the_last_is_certified) {
    for (unsigned seed = 0; seed < 50; ++seed) {
        std::mt19937 random(seed);
        const consensus::CheckpointGrid grid(129 + random() % 300);
        StateMeta meta;
        consensus::Header header;
        Height carrier;
        while (meta.height < Height(5'000)) {
            meta.height = meta.height.next();
            meta.hlc = {meta.height.value, 0};
            if (random() % 120 == 0) {
                meta.erasure = {meta.height, {}, meta.hlc, {}};
            }
            plan_extra_checkpoint(meta, grid);
            header.body_bytes = static_cast<std::uint32_t>(random() % 2'000);
            count_log_growth(meta, {}, header, grid, small_log);
            if (is_extra_checkpoint(meta, grid)) {
                ASSERT_TRUE(meta.height > carrier && grid.fits_extra(meta.height)) << seed;
                carrier = grid.carrier_of(meta.height);
            }
            ASSERT_LT(meta.height, carrier.plus(300)) << seed;
        }
    }
}

}  // namespace
}  // namespace loyal::kvstore
