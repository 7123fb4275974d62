// Scans of the current state across deleted keys: what they cost, and that the cost is the same on every replica.
#include <gtest/gtest.h>

#include <set>

#include "kvstore/tree/tree_entries.h"
#include "kvstore/tree/tree_reader.h"
#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore {
namespace {
namespace live_scans {

using test::must;
using Keys = std::vector<std::string>;

constexpr std::uint8_t version_6 = consensus::feature_version_tree;
constexpr std::uint8_t version_7 = consensus::feature_version_live_scans;
constexpr std::uint64_t units_max = 2'000;

// A state machine with a small work limit, which executes one envelope per block.
class ScannedState : public test::SteppedState {
 public:
    explicit ScannedState(std::uint8_t version, StateFormat format = StateFormat::tree, std::size_t key_bytes = 0)
        : SteppedState(options(), format), feature_version(version), key_bytes_(key_bytes) {}

    [[nodiscard]] std::string key(std::uint64_t number) const {
        std::string made = "k" + std::to_string(100'000 + number);
        made.resize(std::max(made.size(), key_bytes_), 'p');
        return made;
    }
    ExecutedBlock run(std::vector<Operation> operations) {
        test::Submission submission{test::key_of('o'), 1, next_seq_, std::move(operations)};
        submission.ack_low = next_seq_;
        next_seq_ += submission.operations.size();
        chain_.push_back(test::block_on(chain_.empty() ? nullptr : chain_.back(), {test::envelope_of(submission)},
                                        test::start_ms + chain_.size(), {}, feature_version));
        return execute(*chain_.back());
    }
    Outcome one(const Operation& operation) { return run({operation}).replies.at(0).outcomes.at(0); }
    // These two methods change the keys [first, last) with plain writes, which need no share of the block's budget.
    void fill(std::uint64_t first, std::uint64_t last) {
        write(first, last, [](const std::string& each) { return test::put(each, "v"); });
    }
    void erase(std::uint64_t first, std::uint64_t last) { write(first, last, test::del); }
    [[nodiscard]] QueryAnswer ask(const Range& range) {
        return must(decode_query_answer(must((*this)->read(range)).result));
    }
    // Loses the overlay, and executes the blocks that were not flushed again.
    void restart() {
        open();
        while ((*this)->executed().value < chain_.size()) {
            (void)execute(*chain_[(*this)->executed().value]);
        }
    }
    [[nodiscard]] const std::vector<consensus::BlockPtr>& chain() const { return chain_; }

    std::uint8_t feature_version;

 private:
    static StateMachineOptions options() {
        StateMachineOptions made = test::two_clients();
        made.work_limits = {64, units_max, 2 * units_max};
        return made;
    }
    template <class Make>
    void write(std::uint64_t first, std::uint64_t last, const Make& make) {
        while (first < last) {
            std::vector<Operation> operations;
            for (; first < last && operations.size() < 200; ++first) {
                operations.emplace_back(make(key(first)));
            }
            const Status status = run(std::move(operations)).replies.at(0).outcomes.back().status;
            ASSERT_TRUE(status == Status::ok || status == Status::not_found) << to_string(status);
        }
    }

    std::size_t key_bytes_;
    std::vector<consensus::BlockPtr> chain_;
    std::uint64_t next_seq_ = 1;
};

// Leaves only the key `gap`, with `gap` deleted keys on each side.
void make_gaps(ScannedState& state, std::uint64_t gap) {
    state.fill(0, 2 * gap + 1);
    state.flush();
    state.erase(0, gap);
    state.erase(gap + 1, 2 * gap + 1);
}

// One operation of each kind that scans the current state. The last one deletes the range.
std::vector<Operation> scanning_operations() {
    const Range all = test::between("k", "l");
    std::vector<Range> ranges(6, all);
    ranges[1].reverse = true;
    ranges[2].limit = 1;
    ranges[2].keys_only = true;
    ranges[3].selection.emplace();
    ranges[4].selection = Selection{.order = SortBy::created};  // The read of an etcd lock.
    ranges[4].limit = 1;
    ranges[5].selection = Selection{.order = SortBy::modified};
    ranges[5].count_only = true;
    std::vector<Operation> operations(ranges.begin(), ranges.end());
    operations.emplace_back(Txn{{{all.begin, CompareTarget::version, Relation::equal, 1, {}, all.end}}, {}, {}});
    operations.emplace_back(Txn{{}, {all}, {}});
    operations.emplace_back(Delete{all.begin, all.end});
    return operations;
}

Keys keys_in(ByteView range_result) {
    return test::keys_of(must(decode_range_result(range_result)));
}

TEST(RangeScanOverDeletedKeys, deleted_keys_add_no_cost_to_a_scan_whether_flushed_or_not) {
    constexpr std::uint64_t gap = units_max + 100;
    for (int flush_steps = 0; flush_steps <= 3; ++flush_steps) {  // Active, frozen, frozen and stored, stored.
        ScannedState gaps(version_7), plain(version_7);
        make_gaps(gaps, gap);
        plain.fill(gap, gap + 1);
        for (int step = 0; step < flush_steps; ++step) {
            gaps.advance_flush();
        }
        EXPECT_EQ(keys_in(gaps.ask(test::between("k", "l")).result), Keys{gaps.key(gap)});
        for (const Operation& operation : scanning_operations()) {
            const ExecutedBlock actual = gaps.run({operation}), expected = plain.run({operation});
            const Outcome& outcome = actual.replies.at(0).outcomes.at(0);
            EXPECT_EQ(outcome.status, Status::ok);
            EXPECT_EQ(outcome.result.size(), expected.replies.at(0).outcomes.at(0).result.size());
            EXPECT_EQ(actual.work.operations.rows, expected.work.operations.rows);
            EXPECT_EQ(actual.work.operations.bytes, expected.work.operations.bytes);
        }
        EXPECT_EQ(keys_in(gaps.ask(test::between("k", "l")).result), Keys{});
    }
}

// In release 0.3.0, a scan costs 2 units, each deleted key 2 more, and the last unit must be left over.
TEST(RangeScanOverDeletedKeys, feature_version_6_reaches_the_scan_limit_at_the_same_key_as_release_0_3_0) {
    ScannedState state(version_6);
    make_gaps(state, units_max);
    const auto from = [&](std::uint64_t deleted) {
        return test::between(state.key(units_max - deleted), state.key(units_max + 1));
    };
    for (const std::uint8_t version : {version_6, version_7}) {
        state.feature_version = version;
        const Status beyond = version == version_6 ? Status::too_large : Status::ok;
        EXPECT_EQ(state.one(from(units_max / 2 - 2)).status, Status::ok);
        EXPECT_EQ(state.one(from(units_max / 2 - 1)).status, beyond);
        EXPECT_EQ(state.ask(from(units_max / 2 - 1)).status, beyond) << "a fast read follows the last block";
        EXPECT_EQ(state.one(Delete{bytes_of("k"), bytes_of(state.key(units_max))}).status, beyond);
    }
}

TEST(RangeScanOverDeletedKeys, a_range_read_over_many_deleted_keys_gives_the_same_response_after_a_restart) {
    for (const std::uint8_t version : {version_6, version_7}) {
        ScannedState state(version);
        make_gaps(state, units_max);
        state.flush();
        const QueryAnswer before = state.ask(test::between("k", "l"));
        state.restart();
        consensus::Recovered recovered;
        recovered.blocks.push_back(state.chain().back());
        state->recall_feature_version(recovered, consensus::feature_version_newest);
        const QueryAnswer after = state.ask(test::between("k", "l"));
        EXPECT_EQ(after.status, version == version_6 ? Status::too_large : Status::ok);
        EXPECT_EQ(after.result, before.result);

        state.restart();
        state->recall_feature_version({}, version);  // The log has lost the block.
        EXPECT_EQ(state.ask(test::between("k", "l")).status, before.status);
    }
}

TEST(RangeScanOverDeletedKeys, a_read_at_a_past_revision_still_finds_keys_that_are_deleted_now) {
    ScannedState state(version_7);
    state.fill(0, 100);
    Range range = test::between("k", "l");
    range.revision = state->revision();
    state.erase(0, 100);
    EXPECT_EQ(keys_in(state.one(range).result).size(), 100U);
    state.flush();
    EXPECT_EQ(keys_in(state.one(range).result).size(), 100U);
}

TEST(RangeScanOverDeletedKeys, reading_the_head_of_a_queue_does_not_rescan_unflushed_deletions) {
    ScannedState state(version_7);
    state.fill(0, 3'000);
    state.flush();
    state.erase(0, 2'500);
    Range first = test::between("k", "l");
    first.limit = 1;
    EXPECT_EQ(state.run({first}).work.operations.markers, 2'500U);
    for (std::uint64_t head = 2'500; head < 2'700; ++head) {
        const ExecutedBlock block = state.run({first, test::del(state.key(head))});
        ASSERT_EQ(keys_in(block.replies.at(0).outcomes.at(0).result), Keys{state.key(head)});
        ASSERT_LT(block.work.operations.markers, 4U);
    }
    state.fill(1'000, 1'001);
    EXPECT_EQ(keys_in(state.one(first).result), Keys{state.key(1'000)}) << "a new key inside the skipped span";
}

TEST(RangeScanOverDeletedKeys, a_repeated_range_scan_skips_each_run_of_deleted_keys_in_few_steps) {
    constexpr std::uint64_t keys = 20;
    for (const std::uint64_t gap : {3U, 4U, 31U, 33U, 100U}) {
        ScannedState state(version_7);
        state.fill(0, keys * (gap + 1));
        state.flush();
        for (std::uint64_t i = 0; i < keys; ++i) {
            state.erase(i * (gap + 1) + 1, (i + 1) * (gap + 1));
            if (i == keys / 2) {
                state.advance_flush();  // The first half is in the frozen generation.
            }
        }
        Range range = test::between("k", "l");
        EXPECT_EQ(state.run({range}).work.operations.markers, keys * gap);
        for (const bool reverse : {false, true}) {
            range.reverse = reverse;
            const ExecutedBlock block = state.run({range});
            EXPECT_EQ(keys_in(block.replies.at(0).outcomes.at(0).result).size(), keys);
            EXPECT_EQ(block.work.operations.markers, gap < 4 ? keys * gap : keys) << gap;
        }
    }
}

class CountingTxn final : public ReadTxn {
 public:
    explicit CountingTxn(const ReadTxn& inner) : inner_(inner) {}

    Result<std::optional<ByteView>> get(TableIndex table, ByteView key) const override {
        ++gets;
        return inner_.get(table, key);
    }
    Result<std::optional<RawEntry>> seek(TableIndex table, ByteView key, bool after) const override {
        return inner_.seek(table, key, after);
    }
    Result<std::optional<RawEntry>> seek_before(TableIndex table, ByteView key) const override {
        return inner_.seek_before(table, key);
    }

    mutable std::size_t gets = 0;

 private:
    const ReadTxn& inner_;
};

TEST(RangeScanOverDeletedKeys, a_cursor_reads_one_node_per_level_to_pass_any_run_of_deleted_keys) {
    for (const auto& [key_bytes, gap] : {std::pair(0UL, 5'000U), std::pair(limits::tree_key_bytes_max, 200U)}) {
        ScannedState state(version_7, StateFormat::tree, key_bytes);
        make_gaps(state, gap);
        state.flush();
        const auto txn = must(state.store.begin_read());
        const NodeRef root = test::roots_in(state.store).current.node;
        const std::size_t levels = must(read_tree_node(*txn, root)).level() + 1;
        ASSERT_GE(levels, 3U);
        for (const bool reverse : {false, true}) {
            const CountingTxn counting(*txn);
            TreeCursor cursor(counting, root, reverse, TreeCursor::Visits::existing_keys);
            must(cursor.start(tree_key(StateTable::keys, view_of(reverse ? "l" : "k"))));
            ASSERT_FALSE(cursor.at_end());
            EXPECT_EQ(string_of(cursor.key().subspan(1)), state.key(gap));
            must(cursor.advance());
            EXPECT_TRUE(cursor.at_end());
            EXPECT_LT(counting.gets, 2 * levels) << "one descent to the start, and one to the key";
        }
    }
}

// Changes long runs of keys in two state machines and in a model. One machine is never flushed. The other is flushed,
// thawed and restarted at random.
class RandomRuns {
 public:
    RandomRuns(std::uint64_t seed, std::size_t key_bytes)
        : dice_(seed),
          steady_(version_7, StateFormat::tree, key_bytes),
          disturbed_(version_7, StateFormat::tree, key_bytes) {}

    void change() {
        const std::uint64_t first = dice_.below(keys), last = first + 1 + dice_.below(dice_.one_in(2) ? 3 : 150);
        const bool puts = dice_.one_in(2);
        const bool compacts = dice_.one_in(15);
        for (ScannedState* state : {&steady_, &disturbed_}) {
            puts ? state->fill(first, last) : state->erase(first, last);
            if (compacts) {
                (void)state->one(Compact{(*state)->revision()});
            }
        }
        for (std::uint64_t number = first; number < last; ++number) {
            puts ? (void)model_.insert(steady_.key(number)) : (void)model_.erase(steady_.key(number));
        }
    }
    void disturb() {
        if (!disturbed_.thaw() && dice_.one_in(2)) {
            disturbed_.advance_flush();
        }
        if (dice_.one_in(25)) {
            disturbed_.restart();
        }
    }
    void read() {
        const std::uint64_t first = dice_.below(keys);
        Range range = test::between(steady_.key(first), steady_.key(first + 1 + dice_.below(keys)));
        range.reverse = dice_.one_in(2);
        range.limit = dice_.any_of<std::uint32_t>({1, 5, 100});
        Keys expected(model_.lower_bound(string_of(range.begin)), model_.lower_bound(string_of(*range.end)));
        if (range.reverse) {
            std::reverse(expected.begin(), expected.end());
        }
        expected.resize(std::min<std::size_t>(expected.size(), range.limit));
        const ExecutedBlock steady = steady_.run({range}), disturbed = disturbed_.run({range});
        EXPECT_TRUE(keys_in(steady.replies.at(0).outcomes.at(0).result) == expected);
        EXPECT_EQ(disturbed.digest, steady.digest);
        EXPECT_EQ(disturbed.work.total.rows, steady.work.total.rows);
        EXPECT_EQ(disturbed.work.total.bytes, steady.work.total.bytes);
        EXPECT_LE(steady.work.operations.rows, 2 * expected.size() + 3);
    }

 private:
    static constexpr std::uint64_t keys = 400;

    test::Dice dice_;
    ScannedState steady_, disturbed_;
    std::set<std::string> model_;
};

TEST(RangeScanOverDeletedKeys, results_and_work_do_not_depend_on_flushes_or_restarts) {
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
        RandomRuns runs(seed, seed == 1 ? 1'600 : 0);
        for (int step = 0; step < 120 && !HasFailure(); ++step) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
            runs.change();
            runs.disturb();
            runs.read();
            runs.read();
        }
    }
}

// The differential tests compare replicas on these chains, which must therefore make scans remember spans.
TEST(RangeScanOverDeletedKeys, the_random_test_workload_includes_range_scans_over_long_runs_of_deleted_keys) {
    int blocks = 0;
    for (std::uint64_t seed = 1; seed <= 16; ++seed) {
        test::BlockGenerator generate(seed);
        test::SteppedState state(generate.options(), StateFormat::tree);
        for (int height = 1; height <= 64; ++height) {
            const consensus::BlockPtr block = generate.next_block(*state);
            const std::uint64_t passed = state.execute(*block).work.operations.markers;
            blocks += block->header.feature_version >= version_7 && passed >= limits::txn_parts_max ? 1 : 0;
        }
    }
    EXPECT_GE(blocks, 5);
}

// Returns true if an outcome holds the whole result of its operation.
bool is_complete(const Operation& operation, const Outcome& outcome) {
    if (outcome.status != Status::ok) {
        return false;
    }
    if (std::holds_alternative<Range>(operation)) {
        return !must(decode_range_result(outcome.result)).more;
    }
    if (!std::holds_alternative<Txn>(operation)) {
        return true;
    }
    const std::vector<TxnPart> parts = must(decode_txn_result(outcome.result)).parts.value_or(std::vector<TxnPart>());
    return parts.empty() || !std::get<RangeResult>(parts.front()).more;
}

// Format 2 pays one unit per deleted key, so two gaps reach its limit at half of it, and one gap at the whole.
TEST(RangeScanOverDeletedKeys,
     state_format_3_completes_scans_over_deleted_keys_that_exceed_the_work_limit_in_format_2) {
    for (const std::uint64_t gap : {units_max / 2 - 20, units_max / 2, units_max - 3, units_max + 100}) {
        ScannedState linked(version_7, StateFormat::linked_tables), tree(version_7);
        make_gaps(linked, gap);
        make_gaps(tree, gap);
        for (const Operation& operation : scanning_operations()) {
            SCOPED_TRACE("gap " + std::to_string(gap) + ", operation " + std::to_string(operation.index()));
            const Outcome old = linked.one(operation), now = tree.one(operation);
            EXPECT_TRUE(is_complete(operation, now));
            EXPECT_EQ(is_complete(operation, old), gap < units_max / 2);
            EXPECT_TRUE(!is_complete(operation, old) || now.result == old.result);
        }
    }
}

// An existing key costs one unit in format 2, and two in format 3, which stores its version separately.
TEST(RangeScanOverDeletedKeys, a_range_scan_over_too_many_live_keys_stops_at_the_work_limit_in_state_formats_2_and_3) {
    for (const auto& [format, keys_max] :
         {std::pair(StateFormat::linked_tables, units_max), std::pair(StateFormat::tree, units_max / 2)}) {
        ScannedState state(version_7, format);
        state.fill(0, keys_max);
        for (const std::uint64_t keys : {keys_max - 5, keys_max}) {
            Range sorted = test::between("k", state.key(keys));
            sorted.selection = Selection{.order = SortBy::modified};
            sorted.count_only = true;
            const RangeResult counted = must(decode_range_result(state.one(sorted).result));
            EXPECT_EQ(counted.more, keys == keys_max);
            EXPECT_EQ(counted.count, keys == keys_max ? 0 : keys);
            const Compare compare{sorted.begin, CompareTarget::version, Relation::equal, 1, {}, sorted.end};
            EXPECT_EQ(state.one(Txn{{compare}, {}, {}}).status, keys == keys_max ? Status::too_large : Status::ok);
        }
        const Revision before = state->revision();
        EXPECT_EQ(state.one(Delete{bytes_of("k"), bytes_of(state.key(units_max / 13 + 1))}).status, Status::too_large);
        EXPECT_EQ(state->revision(), before);
        EXPECT_EQ(state.one(Delete{bytes_of("k"), bytes_of(state.key(units_max / 15))}).status, Status::ok);
    }
}

}  // namespace live_scans
}  // namespace
}  // namespace loyal::kvstore
