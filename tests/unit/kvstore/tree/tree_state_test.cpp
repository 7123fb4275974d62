// The state machine on state format 3, with generated blocks. It must give the same responses as on format 2, and the
// same responses and roots whenever it is flushed, restarted and cleaned.
//
// LOYAL_TREE_SEEDS=N runs N seeds instead of the usual few.
#include <gtest/gtest.h>

#include "kvstore/state/block_budget.h"
#include "kvstore/transfer/tree_builder.h"
#include "kvstore/tree/snapshot_pace.h"
#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore {
namespace {

using consensus::Height;
using test::expect_same_block;
using test::expect_same_reads;
using test::history_of;
using test::must;
using test::release_tree_roots;
using test::seed_count;
using test::SteppedState;

// The formats charge different amounts of work, and trim the history in records of different sizes. The comparison
// therefore uses limits that the blocks do not reach, and ends if a membership change shortens the history.
TEST(MerkleStateMachineProperty, gives_the_same_responses_as_format_2) {
    std::uint64_t blocks = 0;
    for (std::uint64_t seed = 1; seed <= seed_count() && !HasFailure(); ++seed) {
        test::BlockGenerator generate(seed);
        StateMachineOptions options = generate.options();
        options.work_limits = {1'000'000'000, 1'000'000'000, 1'000'000'000};
        options.history_revisions = limits::history_revisions_default;
        SteppedState linked(options, StateFormat::linked_tables), tree(options, StateFormat::tree);
        const auto has_long_history = [&] {
            const auto& decision = linked->governance()->decision;
            return !decision || decision->roster.history_revisions >= options.history_revisions;
        };
        for (int height = 1; height <= 64 && has_long_history() && !HasFailure(); ++height, ++blocks) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", height " + std::to_string(height));
            const consensus::BlockPtr block = generate.next_block(*linked);
            expect_same_block(tree.execute(*block), linked.execute(*block));
            tree.advance_flush();
            expect_same_reads(*tree, *linked, generate);
        }
        EXPECT_TRUE(history_of(*tree) == history_of(*linked)) << "seed " << seed;
    }
    EXPECT_GT(blocks, 32 * seed_count());
}

class DisturbedRun {
 public:
    explicit DisturbedRun(std::uint64_t seed)
        : dice_(~seed), generate_(seed, /*long_keys=*/true, /*proposals=*/seed % 2 == 0) {}

    void step(std::map<std::string, int>& events) {
        const consensus::BlockPtr block = generate_.next_block(*steady_);
        chain_.emplace_back(block, steady_.execute(*block));
        EXPECT_TRUE(is_work_bounded(*block, chain_.back().second.work, generate_.options().work_limits));
        catch_up();
        events["thaw"] += dice_.one_in(2) && disturbed_.thaw() ? 1 : 0;
        for (std::uint64_t steps = dice_.below(3); steps > 0; --steps) {
            disturbed_.advance_flush();
        }
        note_roots(disturbed_.store);
        must(release_tree_roots(disturbed_.store, disturbed_->executed().minus(dice_.below(40))));
        events["collection"] +=
            must(collect_garbage(disturbed_.store, {1 + dice_.below(9'000), dice_.one_in(3)})) ? 1 : 0;
        if (dice_.one_in(8)) {
            disturbed_.store.crash(dice_.below(4));
            disturbed_.open();
            ++events["restart"];
            (void)test::TreeContents::needed_in(disturbed_.store);
        }
        catch_up();
        expect_same_reads(*disturbed_, *steady_, generate_);
    }

    void finish() {
        steady_.flush();
        disturbed_.flush();
        note_roots(disturbed_.store);
        note_roots(steady_.store);
        EXPECT_TRUE(history_of(*disturbed_) == history_of(*steady_));
        must(release_tree_roots(disturbed_.store, disturbed_->executed()));
        EXPECT_TRUE(test::holds_only_what_is_needed(disturbed_.store));
    }

 private:
    void catch_up() {
        while (disturbed_->executed().value < chain_.size()) {
            const auto& [block, expected] = chain_[disturbed_->executed().value];
            const ExecutedBlock actual = disturbed_.execute(*block);
            expect_same_block(actual, expected);
            EXPECT_EQ(actual.due, expected.due);
            EXPECT_EQ(actual.work.total.rows, expected.work.total.rows);
            EXPECT_EQ(actual.work.total.bytes, expected.work.total.bytes);
        }
    }

    void note_roots(Store& store) {
        TreeRoots roots = test::roots_in(store);
        if (!roots.current.is_provisional) {
            roots.kept.push_back(roots.current);
        }
        for (const TreeRoot& root : roots.kept) {
            EXPECT_EQ(roots_.emplace(root.height, root.node.digest).first->second, root.node.digest)
                << root.height.value;
        }
    }

    test::Dice dice_;
    test::BlockGenerator generate_;
    SteppedState steady_{generate_.options(), StateFormat::tree};
    SteppedState disturbed_{generate_.options(), StateFormat::tree};
    std::vector<std::pair<consensus::BlockPtr, ExecutedBlock>> chain_;
    std::map<Height, crypto::Digest> roots_;
};

TEST(MerkleStateMachineProperty, flushes_restarts_and_garbage_collection_change_no_response_and_no_root) {
    std::map<std::string, int> events;
    // A thaw needs a compaction right after a freeze, which few seeds have.
    for (std::uint64_t seed = 1; seed <= seed_count() * (events["thaw"] > 0 ? 1 : 10) && !HasFailure(); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        DisturbedRun run(seed);
        for (int height = 1; height <= 64 && !HasFailure(); ++height) {
            run.step(events);
        }
        run.finish();
    }
    for (const char* event : {"thaw", "collection", "restart"}) {
        EXPECT_GT(events[event], 0) << event;
    }
}

// Stores chosen keys in two state machines. Only `eager` is flushed after every block.
class MerkleTreeAdversarialKeys : public testing::Test {
 protected:
    static constexpr std::uint64_t interval = 16;

    void import(std::uint8_t feature_version) {
        feature_version_ = feature_version;
        for (std::size_t first = 10; first < keys_.size(); first += 200) {
            std::vector<Operation> puts;
            for (std::size_t i = first; i < first + 200; ++i) {
                puts.emplace_back(test::put(keys_[i], "v"));
            }
            execute(std::move(puts));
        }
    }
    // Returns the number of nodes that `eager` wrote.
    std::uint64_t put_in_front() { return execute({test::put(keys_.at(next_key_++), "v")}); }
    std::uint64_t execute(std::vector<Operation> operations) {
        test::Submission submission{test::key_of('o'), 1, next_seq_, std::move(operations)};
        submission.ack_low = next_seq_;
        next_seq_ += submission.operations.size();
        last_ =
            test::block_on(last_, {test::envelope_of(submission)}, test::start_ms + next_seq_, {}, feature_version_);
        const std::uint64_t before = test::roots_in(eager.store).current.next_node;
        expect_same_block(eager.execute(*last_), lazy.execute(*last_));
        eager.flush();
        return test::roots_in(eager.store).current.next_node - before;
    }

    SteppedState eager{test::WrittenState::options_with(interval), StateFormat::tree};
    SteppedState lazy{test::WrittenState::options_with(interval), StateFormat::tree};

 private:
    const std::vector<std::string> keys_ = test::chosen_keys(StateTable::keys, 1'610, false);
    std::size_t next_key_ = 0;
    std::uint8_t feature_version_ = 0;
    consensus::BlockPtr last_;
    std::uint64_t next_seq_ = 1;
};

TEST_F(MerkleTreeAdversarialKeys,
       with_adversarial_keys_a_put_writes_few_merkle_nodes_and_replicas_agree_on_checkpoint_roots) {
    import(consensus::feature_version_provisional_nodes);
    EXPECT_LT(put_in_front(), 50U);
    ASSERT_TRUE(test::roots_in(eager.store).current.is_provisional);
    execute({SnapshotTake{}});
    while (eager->executed().value + 1 < interval) {
        EXPECT_LT(put_in_front(), 50U);
        eager.open();
    }
    ASSERT_TRUE(test::roots_in(eager.store).current.is_provisional);
    put_in_front();
    lazy.flush();
    const TreeRoots actual = test::roots_in(eager.store), expected = test::roots_in(lazy.store);
    ASSERT_EQ(actual.kept.size(), 2U);
    for (std::size_t i = 0; i < actual.kept.size(); ++i) {
        EXPECT_EQ(actual.kept[i].node.digest, expected.kept.at(i).node.digest);
    }
}

TEST_F(MerkleTreeAdversarialKeys, merkle_tree_rebalancing_is_not_deferred_at_the_feature_version_of_release_0_3_0) {
    import(consensus::feature_version_tree);
    EXPECT_GT(put_in_front(), 150U);
    EXPECT_FALSE(test::roots_in(eager.store).current.is_provisional);
    EXPECT_EQ(eager.store.tables[tree_roots.index].size(), 1U);
}

TEST_F(MerkleTreeAdversarialKeys, an_in_place_state_repair_discards_merkle_nodes_that_still_await_rebalancing) {
    import(consensus::feature_version_provisional_nodes);
    execute({SnapshotTake{}});
    put_in_front();
    const TreeRoots before = test::roots_in(eager.store);
    ASSERT_TRUE(before.current.is_provisional);
    const auto builder =
        TreeBuilder::begin_in_place(eager.store, {before.kept.at(0).height, before.kept[0].node.digest});
    while (must(builder->work())) {
    }
    ASSERT_TRUE(builder->is_complete());
    must(builder->finish());
    EXPECT_FALSE(test::roots_in(eager.store).current.is_provisional);
    EXPECT_EQ(eager.store.tables[tree_roots.index].size(), 1U);
    EXPECT_TRUE(test::holds_only_what_is_needed(eager.store));
}

TEST(MerkleProofSnapshots, expensive_snapshots_for_merkle_proofs_are_throttled_but_backup_snapshots_are_not) {
    constexpr std::size_t rounds = 16;
    const auto keys = test::chosen_keys(StateTable::keys, rounds + 20'000, false);
    test::Machine state(test::in_format(StateFormat::tree, test::WrittenState::options_with(1'024)));
    std::uint64_t now_ms = test::start_ms, next_seq = 1;
    const auto write = [&](std::vector<Operation> operations) {
        now_ms += 1'000;
        test::Submission submission{test::key_of('o'), 1, next_seq, std::move(operations)};
        submission.not_after = consensus::Hlc(now_ms + 1'000, 0);
        submission.ack_low = next_seq;
        next_seq += submission.operations.size();
        const ExecutedBlock executed = state.execute_at({test::envelope_of(submission)}, now_ms);
        EXPECT_EQ(executed.replies.at(0).outcomes.at(0).status, Status::ok);
    };
    const auto keeps = [&](SnapshotTake take) {
        write({take});
        state.flush();
        return test::roots_in(state.store()).current.is_snapshot;
    };
    for (std::size_t first = rounds; first < keys.size(); first += 200) {
        std::vector<Operation> puts;
        for (std::size_t i = first; i < first + 200; ++i) {
            puts.emplace_back(test::put(keys[i], "v"));
        }
        write(std::move(puts));
    }
    for (std::size_t round = 0; round < 4; ++round) {
        write({test::put("ordinary" + std::to_string(round), "v")});
        EXPECT_TRUE(keeps({.for_proof = true}));
    }
    std::size_t skipped = 0;
    for (std::size_t round = 0; round < rounds; ++round) {
        write({test::put(keys[round], "v")});
        state.flush();
        const std::uint64_t before = test::roots_in(state.store()).current.next_node;
        if (!keeps({.for_proof = true})) {
            EXPECT_LT(test::roots_in(state.store()).current.next_node - before, 100U);
            if (++skipped == 1) {
                EXPECT_TRUE(keeps({.for_proof = false}));
            }
        }
    }
    EXPECT_GE(skipped, rounds / 2);
    now_ms += 33'000;
    EXPECT_TRUE(keeps({.for_proof = true}));
}

TEST(MerkleProofSnapshots, replicas_that_throttle_snapshots_at_different_rates_still_regularly_keep_a_common_snapshot) {
    constexpr std::uint64_t duration_ms = 3'600'000;
    constexpr std::array<std::uint64_t, 3> costs{2'500, 4'000, 8'000};
    std::array<SnapshotPace, costs.size()> paces;
    std::array<std::uint64_t, costs.size()> written{};
    std::uint64_t common_ms = 0;
    for (std::uint64_t ms = 0; ms < duration_ms; ms += limits::proof_snapshot_pause_ms) {
        const consensus::Hlc block(test::start_ms + ms, 0);
        std::size_t kept = 0;
        for (std::size_t i = 0; i < paces.size(); ++i) {
            if (!paces[i].is_paused(block)) {
                paces[i].charge(block, costs[i]);
                written[i] += costs[i];
                ++kept;
            }
        }
        common_ms = kept == paces.size() ? ms : common_ms;
        ASSERT_LE(ms - common_ms, 4 * costs.back() * SnapshotPace::ms_per_node);
    }
    for (std::size_t i = 0; i < paces.size(); ++i) {
        EXPECT_LE(written[i], duration_ms / SnapshotPace::ms_per_node + 4 * costs[i]);
    }
}

// A state in format 3 that a test fills with operations.
class MerkleStateMachineTest : public testing::Test {
 protected:
    void execute(std::vector<Operation> operations) {
        test::Submission submission{test::key_of('o'), 1, next_seq_, std::move(operations)};
        submission.ack_low = next_seq_;
        next_seq_ += submission.operations.size();
        last_ = test::block_on(last_, {test::envelope_of(submission)}, test::start_ms + next_seq_);
        const ExecutedBlock executed = state_.execute(*last_);
        for (const Outcome& outcome : executed.replies.at(0).outcomes) {
            ASSERT_EQ(outcome.status, Status::ok);
        }
    }

    void put_keys(int begin, int end, const std::string& value) {
        for (int first = begin; first < end; first += 200) {
            std::vector<Operation> puts;
            for (int i = first; i < std::min(end, first + 200); ++i) {
                puts.emplace_back(test::put("k" + std::to_string(100'000 + i), value));
            }
            execute(std::move(puts));
        }
    }

    RangeResult count(Range range, std::optional<Revision> at = {}) {
        range.count_only = true;
        range.revision = at;
        return must(decode_range_result(must(decode_query_answer(must(state_->read(range)).result)).result));
    }

    static StateMachineOptions with_little_work() {
        StateMachineOptions options = test::two_clients();
        options.work_limits.operation = 500;
        return options;
    }

    SteppedState state_{with_little_work(), StateFormat::tree};
    consensus::BlockPtr last_;
    std::uint64_t next_seq_ = 1;
};

TEST_F(MerkleStateMachineTest, counting_the_keys_in_a_range_does_not_scan_them) {
    put_keys(0, 3'000, "v");
    state_.flush();
    put_keys(2'000, 4'000, "w");
    const Revision before = state_->revision();
    state_.advance_flush();
    execute({test::del("k100500"), test::del("k103500"), test::put("k2", ""), test::put("k100600", "x")});
    for (int step = 0; step < 3; ++step, state_.advance_flush()) {
        EXPECT_EQ(count(test::between("k", "")), (RangeResult{{}, false, 3'999}));
        EXPECT_EQ(count(test::between("k100100", "k103600")), (RangeResult{{}, false, 3'498}));
        EXPECT_EQ(count(test::between("k100100", "k103600"), before), (RangeResult{{}, false, 3'500}));
        EXPECT_EQ(count(test::between("k", ""), before.minus(50)), (RangeResult{{}, false, 3'950}));
    }
    EXPECT_TRUE(count(test::between("k", ""), Revision(3'000)).more) << "too far back: it scans, and can be continued";
}

TEST_F(MerkleStateMachineTest, a_paginated_read_returns_the_total_key_count_without_scanning_the_whole_range) {
    put_keys(0, 3'000, "v");
    state_.flush();
    const Revision before = state_->revision();
    execute({test::del("k100001")});
    const auto read = [&](const Range& range) {
        return must(decode_range_result(must(decode_query_answer(must(state_->read(range)).result)).result));
    };
    Range plain = test::between("k", "");
    plain.limit = 5;
    for (const auto& [at, total] : {std::pair(state_->revision(), 2'999U), std::pair(before, 3'000U)}) {
        for (const bool reverse : {false, true}) {
            plain.revision = at;
            plain.reverse = reverse;
            RangeResult expected = read(plain);
            ASSERT_EQ(expected.items.size(), 5U);
            expected.total = total;
            Range counted = plain;
            counted.selection.emplace();
            EXPECT_EQ(read(counted), expected);
        }
    }
    plain.selection = Selection{.order = SortBy::modified};
    EXPECT_EQ(read(plain), (RangeResult{{}, true})) << "a sorted read scans, and reaches the work limit";
}

TEST(MerkleStateMachineProperty,
     automatic_compaction_keeps_history_near_its_limit_even_after_a_block_with_thousands_of_writes) {
    StateMachineOptions options = test::two_clients();
    options.history_revisions = 1;
    SteppedState state(options, StateFormat::tree);
    Txn txn;
    for (std::size_t i = 0; i < limits::txn_parts_max; ++i) {
        txn.then.emplace_back(test::put(std::to_string(i), ""));
    }
    const test::Submission submission{test::key_of('a'), 1, 1, std::vector<Operation>(180, txn)};
    (void)state.execute(*test::block_on(nullptr, {test::envelope_of(submission)}, test::start_ms));
    ASSERT_EQ(state->revision(), Revision(180)) << "23,040 changes fill 576 history records";
    EXPECT_GE(state->compacted(), Revision(178));
}

TEST_F(MerkleStateMachineTest, a_value_is_stored_once_and_leaves_the_store_after_its_deletion_is_compacted) {
    const std::string secret = "to-be-forgotten-4711";
    const auto copies = [&] {
        state_.flush();
        EXPECT_TRUE(test::holds_only_what_is_needed(state_.store));
        int found = 0;
        for (const auto& table : state_.store.tables) {
            for (const auto& [key, value] : table) {
                for (auto at = text_of(value).find(secret); at != std::string::npos;
                     at = text_of(value).find(secret, at + 1)) {
                    ++found;
                }
            }
        }
        return found;
    };
    execute({test::put("a", secret), test::put("b", "stays")});
    EXPECT_EQ(copies(), 1);
    execute({test::del("a")});
    EXPECT_EQ(copies(), 1);
    execute({Compact{state_->revision()}});
    EXPECT_EQ(copies(), 0);
    EXPECT_EQ(test::TreeContents::stored_in(state_.store).versions.size(), 1U);
}

TEST_F(MerkleStateMachineTest, a_store_rolled_back_to_older_contents_is_reported_as_corrupt) {
    const test::MemoryStore::Tables empty = state_.store.tables;
    put_keys(0, 10, "first");
    state_.flush();
    const test::MemoryStore::Tables older = state_.store.tables;
    put_keys(0, 10, "second");
    state_.flush();
    const test::MemoryStore::Tables current = state_.store.tables;
    for (const bool is_reopened : {false, true}) {
        for (const auto* tables : {&empty, &older}) {
            state_.store.tables = current;
            if (is_reopened) {
                state_.open();
            }
            state_.store.tables = *tables;
            const auto read = state_->read(test::between("", ""));
            ASSERT_FALSE(read);
            EXPECT_EQ(read.error().code, Errc::corrupted);
        }
    }
    state_.store.tables = current;
    put_keys(0, 10, "third");
    ASSERT_TRUE(state_->freeze());
    state_.store.tables = older;
    const auto written = state_->write_frozen(Durability::lazy);
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::corrupted);
}

TEST_F(MerkleStateMachineTest, a_flipped_bit_or_a_lost_record_never_changes_a_response) {
    put_keys(0, 100, "first");
    state_.flush();
    put_keys(50, 150, "second");
    state_.flush();
    const auto read_all = [&]() -> Result<std::pair<Bytes, std::vector<Change>>> {
        StateMachineOptions options = test::two_clients();
        options.formats = StateFormats::always(StateFormat::tree);
        const auto machine = TRY(StateMachine::open(state_.store, options));
        const auto keys = TRY(machine->read(test::between("", "")));
        const auto page = TRY(machine->changes({{Revision(), UINT32_MAX}, {}, Bytes()}));
        return std::pair(keys.result, page.changes);
    };
    ASSERT_TRUE(test::holds_only_what_is_needed(state_.store));
    const auto expected = must(read_all());
    const test::MemoryStore::Tables intact = state_.store.tables;
    test::Dice dice(1);
    for (int round = 0; round < 400; ++round, state_.store.tables = intact) {
        auto& table = state_.store.tables[dice.any_of<TreeTable>({tree_nodes, tree_versions, tree_roots}).index];
        const auto record = std::next(table.begin(), static_cast<std::ptrdiff_t>(dice.below(table.size())));
        const bool is_lost = dice.one_in(5);
        if (is_lost) {
            table.erase(record);
        } else {
            record->second[dice.below(record->second.size())] ^= static_cast<std::uint8_t>(1U << dice.below(8));
        }
        const auto actual = read_all();
        ASSERT_TRUE(actual ? *actual == expected && !is_lost : actual.error().code == Errc::corrupted) << round;
    }
}

}  // namespace
}  // namespace loyal::kvstore
