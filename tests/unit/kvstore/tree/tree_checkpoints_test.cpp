// Which roots of state format 3 stay readable, and what the scrub finds.
#include "kvstore/checkpoint/tree_checkpoints.h"

#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore::test {
namespace {

using consensus::Height;
using Heights = std::vector<std::uint64_t>;

Heights kept_heights(WrittenState& state) {
    Heights heights;
    for (const TreeRoot& root : roots_in(state.store).kept) {
        heights.push_back(root.height.value);
    }
    return heights;
}

std::optional<std::string> scrub_once(WrittenState& state) {
    const auto checkpoints = Checkpoints::open(state.store, {{}, 4, {}, StateFormats::always(StateFormat::tree)});
    if (!checkpoints) {
        return checkpoints.error().message;
    }
    while (true) {
        const Checkpoints::ScrubStep step = must((*checkpoints)->scrub(1));
        if (step.damage || step.wrapped) {
            return step.damage;
        }
    }
}

TEST(MerkleTreeCheckpoints, every_checkpoint_reports_its_merkle_root_but_only_the_newest_two_are_kept) {
    WrittenState state(2);
    for (int block = 0; block < 8; ++block) {
        state.write({put("k", std::to_string(block))});
    }
    std::set<std::uint64_t> seen;
    while (must(state.checkpoints->work(1))) {
        seen.insert(state.checkpoints->roots().back().height.value);
    }
    EXPECT_EQ(seen, (std::set<std::uint64_t>{2, 4, 6, 8}));
    EXPECT_EQ(kept_heights(state), (Heights{6, 8}));
    state.checkpoints->release_below(Height(8));
    state.work();
    EXPECT_EQ(kept_heights(state), Heights{8});
    EXPECT_EQ(state.checkpoints->tree(Height(6)).error().code, Errc::not_found);
    EXPECT_TRUE(holds_only_what_is_needed(state.store));
}

TEST(MerkleTreeCheckpoints, an_old_checkpoint_stays_while_it_is_fetched) {
    WrittenState state(4);
    for (std::uint64_t height = 4; height <= 20; height += 4) {
        state.write_until(height);
        ASSERT_TRUE(state.checkpoints->tree(Height(4))) << height;
    }
    EXPECT_EQ(kept_heights(state), (Heights{4, 16, 20}));
    state.write_until(26);
    EXPECT_EQ(kept_heights(state), (Heights{20, 24}));
}

TEST(MerkleTreeCheckpoints, the_newest_backup_snapshot_is_still_available_after_a_restart) {
    WrittenState state(100);
    state.write({put("k", "1"), SnapshotTake{}});
    state.write({put("k", "2"), SnapshotTake{}});
    state.write({put("k", "3")});
    state.work();
    state.checkpoints = state.open_checkpoints();
    EXPECT_EQ(state.checkpoints->snapshot().value().state.height, Height(2));
    EXPECT_TRUE(state.checkpoints->roots().empty());
    EXPECT_EQ(kept_heights(state), (Heights{1, 2}));
}

TEST(MerkleTreeCheckpoints, snapshots_taken_for_merkle_proofs_evict_each_other_but_not_a_backup_snapshot) {
    WrittenState state(100);
    state.write({SnapshotTake{}});
    state.work();
    state.checkpoints->note_backup(Height(1));
    while (state->executed() < Height(41)) {
        state.write({put("k", "v")});
        state.write({SnapshotTake{.for_proof = true}});
        state.work();
        ASSERT_TRUE(state.checkpoints->tree(Height(3))) << "a long proof is reading it";
    }
    EXPECT_EQ(kept_heights(state), (Heights{1, 3, 31, 33, 35, 37, 39, 41}));
}

TEST(MerkleTreeCheckpoints, low_disk_space_alone_evicts_no_checkpoint) {
    WrittenState state(4);
    state.write_until(11);
    (void)must(state.checkpoints->give_back_room());
    must(state.checkpoints->evict_for_compaction(0));
    state.work();
    for (const Height height : {Height(4), Height(8)}) {
        EXPECT_TRUE(state.checkpoints->tree(height));
        EXPECT_FALSE(state.checkpoints->is_evicted(height));
    }
}

TEST(MerkleTreeCheckpoints, state_transfer_reads_do_not_keep_an_old_snapshot_from_expiring) {
    WrittenState state(4);
    state.write({put("k", "1"), SnapshotTake{}});
    state.work();
    must(update_tree_roots(state.store, [](TreeRoots& roots) { roots.current.height = Height(5'000); }));
    ASSERT_TRUE(state.checkpoints->tree(Height(1)));
    state.work();
    must(update_tree_roots(state.store, [](TreeRoots& roots) { roots.current.height = Height(10'000); }));
    ASSERT_TRUE(state.checkpoints->tree(Height(1)));
    state.work();
    EXPECT_FALSE(state.checkpoints->tree(Height(1)));
}

TEST(MerkleTreeCheckpoints, a_compaction_that_needs_space_evicts_an_old_snapshot_even_during_a_backup) {
    for (const bool is_old : {false, true}) {
        WrittenState state(100);
        state.write({put("large", std::string(100'000, 'x')), SnapshotTake{}});
        state.write({del("large")});
        state.write({Compact{state->revision()}});
        CheckpointOptions options{{}, 100, std::chrono::hours(1), StateFormats::always(StateFormat::tree)};
        options.snapshot_age_max = std::chrono::hours(is_old ? 0 : 1);
        state.checkpoints = must(Checkpoints::open(state.store, options));
        state.work();
        state.checkpoints->note_backup(Height(1));
        must(state.checkpoints->evict_for_compaction(100'000));
        state.work();
        EXPECT_EQ(state.checkpoints->tree(Height(1)).has_value(), !is_old);
    }
}

TEST(MerkleTreeCheckpoints, a_compaction_that_needs_space_evicts_checkpoint_data_but_keeps_the_root_digests) {
    WrittenState state(4);
    state.write({put("large", std::string(100'000, 'x'))});
    state.write_until(4);
    state.write({del("large")});
    state.write({Compact{state->revision()}});
    state.work();
    const std::vector<StateRoot> roots = state.checkpoints->roots();
    const ChangeId large{Revision(1), 0};
    ASSERT_TRUE(TreeContents::stored_in(state.store).versions.contains(large));

    must(state.checkpoints->evict_for_compaction(200'000));
    EXPECT_TRUE(state.checkpoints->tree(Height(4))) << "the compaction frees too little";
    must(state.checkpoints->evict_for_compaction(100'000));
    state.work();
    EXPECT_TRUE(state.checkpoints->is_evicted(Height(4)));
    EXPECT_TRUE(state.open_checkpoints()->is_evicted(Height(4)));
    EXPECT_FALSE(TreeContents::stored_in(state.store).versions.contains(large));
    EXPECT_EQ(state.open_checkpoints()->roots(), roots);
    EXPECT_EQ(state.checkpoints->tree(Height(4)).error().code, Errc::not_found);
    EXPECT_EQ(scrub_once(state), std::nullopt);
}

TEST(MerkleTreeCheckpoints, reopening_with_a_different_checkpoint_interval_fails) {
    WrittenState state(4);
    state.write_until(1);
    const auto opened = Checkpoints::open(state.store, {{}, 8, {}, StateFormats::always(StateFormat::tree)});
    EXPECT_EQ(opened.error().code, Errc::conflict);
}

TEST(MerkleTreeCheckpoints, the_scrub_finds_every_flipped_bit_and_every_lost_record_of_the_current_state) {
    WrittenState state(4);
    for (int block = 0; block < 7; ++block) {
        std::vector<Operation> operations;
        for (int i = 0; i < 100; i += block + 1) {
            operations.emplace_back(put("k" + std::to_string(i), "v"));
        }
        operations.emplace_back(Compact{state->revision().next()});
        state.write(std::move(operations));
        state.checkpoints->release_below(Height(4));
        state.work();
    }
    ASSERT_EQ(scrub_once(state), std::nullopt);
    const MemoryStore::Tables intact = state.store.tables;
    Dice dice(1);
    for (std::size_t round = 0; round < 200; ++round, state.store.tables = intact) {
        MemoryStore::Table& table = state.store.tables[tree_tables[round % tree_tables.size()].index];
        ASSERT_FALSE(table.empty());
        Bytes& value = std::next(table.begin(), static_cast<std::ptrdiff_t>(dice.below(table.size())))->second;
        value[dice.below(value.size())] ^= static_cast<std::uint8_t>(1U << dice.below(8));
        ASSERT_TRUE(scrub_once(state)) << round;
    }
    for (const TreeTable& table : tree_tables) {
        state.store.tables = intact;
        MemoryStore::Table& records = state.store.tables[table.index];
        auto record = records.extract(std::prev(records.end()));
        record.key().back() ^= 0x40U;
        records.insert(std::move(record));
        EXPECT_TRUE(scrub_once(state)) << "a key of " << table.name;
    }
    for (const TreeTable& table : {tree_nodes, tree_versions, tree_roots}) {
        state.store.tables = intact;
        state.store.tables[table.index].erase(std::prev(state.store.tables[table.index].end()));
        EXPECT_TRUE(scrub_once(state)) << table.name;
    }
}

}  // namespace
}  // namespace loyal::kvstore::test
