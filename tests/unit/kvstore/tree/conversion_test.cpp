// The conversion of a state from format 2 to format 3.
#include "kvstore/state/conversion.h"

#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/tree/tree_reader.h"
#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore::test {
namespace {

using consensus::Height;

bool has_linked_records(const MemoryStore& store) {
    return std::any_of(store.tables.begin(), store.tables.begin() + tree_nodes.index,
                       [](const MemoryStore::Table& table) { return !table.empty(); });
}

// The limits are out of reach for the same reasons as in
// MerkleStateMachineProperty.gives_the_same_responses_as_format_2.
TEST(StateFormatUpgrade, a_state_format_upgrade_changes_no_response_and_gives_every_replica_the_same_merkle_root) {
    std::uint64_t blocks_after = 0;
    for (std::uint64_t seed = 1; seed <= seed_count() && !HasFailure(); ++seed) {
        Dice dice(seed);
        BlockGenerator generate(seed);
        StateMachineOptions options = generate.options();
        options.work_limits = {1'000'000'000, 1'000'000'000, 1'000'000'000};
        options.history_revisions = limits::history_revisions_default;
        const StateFormats formats{Height(2 + dice.below(40))};
        SteppedState linked(options, StateFormat::linked_tables), steady(options, formats), restarted(options, formats);
        const auto has_long_history = [&] {
            const auto& decision = linked->governance()->decision;
            return !decision || decision->roster.history_revisions >= options.history_revisions;
        };
        for (Height height(1); height.value <= 56 && has_long_history() && !HasFailure(); height = height.next()) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", height " + std::to_string(height.value));
            const consensus::BlockPtr block = generate.next_block(*linked);
            const ExecutedBlock expected = linked.execute(*block);
            expect_same_block(steady.execute(*block), expected);
            expect_same_block(restarted.execute(*block), expected);
            if (dice.one_in(3)) {
                restarted.flush();
                restarted.open();
            }
            ASSERT_EQ(steady->format(), formats.at(height));
            expect_same_reads(*steady, *linked, generate);
            blocks_after += formats.at(height) == StateFormat::tree ? 1U : 0U;
        }
        EXPECT_TRUE(history_of(*steady) == history_of(*linked)) << "seed " << seed;
        steady.flush();
        restarted.flush();
        EXPECT_EQ(roots_in(steady.store).current.node.digest, roots_in(restarted.store).current.node.digest);
        EXPECT_TRUE(holds_only_what_is_needed(steady.store)) << "seed " << seed;
    }
    EXPECT_GT(blocks_after, 8 * seed_count());
}

TEST(StateFormatUpgrade, a_store_emptied_right_after_the_format_upgrade_is_reported_as_corrupt) {
    BlockGenerator generate(1);
    SteppedState state(generate.options(), StateFormats{Height(2)});
    const MemoryStore::Tables empty = state.store.tables;
    (void)state.execute(*generate.next_block(*state));
    state.flush();
    ASSERT_EQ(state->format(), StateFormat::tree);
    state.store.tables = empty;
    const auto read = state->read(between("", ""));
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().code, Errc::corrupted);
}

// Without checkpoints, the old tables are erased as soon as the tree is in the store.
TEST(StateFormatUpgrade, reads_return_unavailable_while_a_state_format_upgrade_switches_from_old_to_new_tables) {
    BlockGenerator generate(1);
    SteppedState state(generate.options(), StateFormats{Height(3)});
    (void)state.execute(*generate.next_block(*state));
    (void)state.execute(*generate.next_block(*state));
    state.advance_flush();
    EXPECT_TRUE(state->read(between("", ""))) << "reads continue during the conversion";
    state.advance_flush();
    for (TableIndex table = 0; table < tree_nodes.index; ++table) {
        state.store.tables.at(table).clear();
    }
    const auto read = state->read(between("", ""));
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().code, Errc::unavailable);
    const auto changes = state->changes({});
    ASSERT_FALSE(changes);
    EXPECT_EQ(changes.error().code, Errc::unavailable);
    state.advance_flush();
    EXPECT_TRUE(state->read(between("", "")));
}

void write_mixed_history(WrittenState& state) {
    for (int round = 0; round < 3; ++round) {
        std::vector<Operation> operations;
        for (int i = 0; i < 150; i += round + 1) {
            operations.emplace_back(put("k" + std::to_string(i * 37 % 150), std::string(i == 6 ? 20'000 : 50, 'a')));
        }
        operations.emplace_back(del("k" + std::to_string(round)));
        state.write(std::move(operations));
        state.write({Compact{state->revision().minus(40)}});
    }
}

TEST(StateFormatUpgrade, a_state_format_upgrade_gives_the_same_merkle_root_regardless_of_batch_size_or_interruption) {
    WrittenState state(100, StateFormats::always(StateFormat::linked_tables));
    write_mixed_history(state);
    const MemoryStore::Tables before = state.store.tables;
    const StateMeta meta = must(convert_to_tree(state.store));
    const crypto::Digest root = roots_in(state.store).current.node.digest;

    state.store.tables = before;
    state.store.commits_left = 0;
    ASSERT_EQ(convert_to_tree(state.store).error().code, Errc::disk_full);
    EXPECT_EQ(must(stored_format(state.store, {meta.height.next()})), StateFormat::linked_tables);
    EXPECT_EQ(must(convert_to_tree(state.store, 3)).history_bytes, meta.history_bytes);
    EXPECT_EQ(roots_in(state.store).current.node.digest, root);
    EXPECT_EQ(must(stored_format(state.store, {meta.height.next()})), StateFormat::tree);
    EXPECT_TRUE(holds_only_what_is_needed(state.store));
}

TEST(StateFormatUpgrade, a_full_compaction_after_the_format_upgrade_brings_the_history_size_to_zero) {
    WrittenState state(100, StateFormats{Height(7)});
    write_mixed_history(state);
    state.write({Compact{state->revision()}});
    const auto txn = must(state.store.begin_read());
    InnerNodeCache cache;
    const auto meta = must(
        find_in_tree(*txn, roots_in(state.store).current.node, tree_key(StateTable::meta, view_of(meta_key)), cache));
    EXPECT_EQ(must(decode_meta(meta.value())).history_bytes, 0U);
    EXPECT_TRUE(holds_only_what_is_needed(state.store));
    EXPECT_EQ(TreeContents::stored_in(state.store).versions.size(), roots_in(state.store).current.node.keys);
}

TEST(StateFormatUpgrade, a_state_format_upgrade_keeps_old_format_checkpoints_until_a_new_checkpoint_is_stable) {
    WrittenState state(4, StateFormats{Height(10)});
    state.write_until(12);
    const auto heights = [&] {
        std::vector<std::uint64_t> found;
        for (const StateRoot& root : state.checkpoints->roots()) {
            found.push_back(root.height.value);
        }
        return found;
    };
    state.checkpoints = state.open_checkpoints();
    state.checkpoints->release_below(Height(8));
    state.work();
    EXPECT_EQ(heights(), (std::vector<std::uint64_t>{8, 12}));
    EXPECT_TRUE(state.checkpoints->subtree(Height(8), 0));
    EXPECT_TRUE(state.checkpoints->tree(Height(12)));

    state.checkpoints->release_below(Height(12));
    ASSERT_TRUE(must(state.checkpoints->work(1)));
    state.checkpoints = state.open_checkpoints();  // a restart while the old tables are being erased
    state.work();
    EXPECT_EQ(heights(), std::vector<std::uint64_t>{12});
    EXPECT_FALSE(has_linked_records(state.store));
    state.open();
    EXPECT_EQ(state->executed(), Height(12));
}

TEST(StateFormatUpgrade, a_state_format_upgrade_deletes_the_old_tables_immediately_if_there_are_no_checkpoints) {
    WrittenState state(0, StateFormats{Height(3)});
    state.write_until(1);
    EXPECT_TRUE(has_linked_records(state.store));
    state.write_until(3);
    EXPECT_FALSE(has_linked_records(state.store));
}

TEST(StateFormatUpgrade, a_store_in_state_format_2_is_rejected_by_a_cluster_created_with_format_3) {
    WrittenState state(4, StateFormats::always(StateFormat::linked_tables));
    state.write_until(1);
    EXPECT_EQ(stored_format(state.store, StateFormats::always(StateFormat::tree)).error().code, Errc::conflict);
}

}  // namespace
}  // namespace loyal::kvstore::test
