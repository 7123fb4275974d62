// The lab's last-write-wins store: right while clocks agree, and losing acknowledged writes when one does not.
#include "lab/run/naive_store.h"

#include <gtest/gtest.h>

#include "lab/verdict/evaluate.h"

namespace loyal::lab {
namespace {

constexpr std::uint64_t second_us = 1'000'000;
using Kind = faults::Clock::Kind;

TEST(LabLastWriterWinsStore, keeps_the_last_write_while_clocks_agree) {
    NaiveStore store(3);
    store.put(0, "k", "old", 1 * second_us);
    store.put(1, "k", "new", 2 * second_us);
    EXPECT_EQ(store.get(2, "k"), "new");
    EXPECT_EQ(store.lost(), 0U);
}

TEST(LabLastWriterWinsStore, loses_a_write_that_follows_one_from_a_replica_whose_clock_is_ahead) {
    NaiveStore store(3);
    ASSERT_TRUE(store.apply(0, faults::Clock{Kind::offset, 5'000}, 0));
    store.put(0, "k", "old", 1 * second_us);
    store.put(1, "k", "new", 2 * second_us);
    EXPECT_EQ(store.get(2, "k"), "old");
    EXPECT_EQ(store.lost(), 1U);
    store.put(1, "k", "newest", 7 * second_us);
    EXPECT_EQ(store.get(2, "k"), "newest");
}

TEST(LabLastWriterWinsStore, injected_clock_drift_and_clock_freezes_last_until_the_faults_are_cleared) {
    NaiveStore store(2);
    ASSERT_TRUE(store.apply(0, faults::Clock{Kind::drift, 100'000}, 0));
    EXPECT_EQ(store.wall_us(0, 10 * second_us), 11'000'000);
    ASSERT_TRUE(store.apply(1, faults::Clock{Kind::freeze}, 3 * second_us));
    EXPECT_EQ(store.wall_us(1, 9 * second_us), 3'000'000);
    store.mend();
    EXPECT_EQ(store.wall_us(0, 9 * second_us), 9'000'000);
    EXPECT_EQ(store.wall_us(1, 9 * second_us), 9'000'000);
    EXPECT_FALSE(store.apply(0, faults::Pause{1}, 0));
}

TEST(LabLastWriterWinsStore, sides_of_a_partition_diverge_and_then_converge_on_the_latest_write) {
    NaiveStore store(3);
    store.partition({{{0}, {1, 2}}, 0, UINT64_MAX, {}});
    store.put(0, "k", "minority", 1 * second_us);
    store.put(1, "k", "majority", 2 * second_us);
    EXPECT_EQ(store.get(0, "k"), "minority");
    EXPECT_EQ(store.get(2, "k"), "majority");
    const std::vector<NaiveStore::Repair> repairs = store.reconnect();
    ASSERT_EQ(repairs.size(), 1U);
    EXPECT_EQ(repairs.front().to, 0);
    EXPECT_EQ(store.get(0, "k"), "majority");
    EXPECT_EQ(store.digest(0), store.digest(2));
}

Scenario scenario_of(const std::string& steps) {
    const Result<Scenario> scenario = parse_scenario(
        "title = \"t\"\nparagraph = \"p\"\n[cluster]\nreplicas = 3\nstore = \"last-write-wins\"\n" + steps,
        "naive.toml");
    EXPECT_TRUE(scenario) << scenario.error().message;
    return scenario.value_or(Scenario{});
}

TEST(LabLastWriterWinsStore, a_last_writer_wins_store_fails_the_linearizability_check_under_clock_skew) {
    const Scenario scenario =
        scenario_of("[[step]]\nat = 1.5\nclock = \"0 offset=-5s\"\n[expect]\nviolated = [\"linearizable\"]\n");
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        RunOptions options;
        options.seed = seed;
        const Result<Record> record = run_naive(scenario, options);
        ASSERT_TRUE(record);
        EXPECT_EQ(evaluate_run(scenario, *record).linearizable, false) << "seed " << seed;
    }
}

TEST(LabLastWriterWinsStore, a_last_writer_wins_store_is_linearizable_without_clock_skew) {
    const Scenario scenario = scenario_of("");
    RunOptions options;
    options.seed = 7;
    const Result<Record> record = run_naive(scenario, options);
    ASSERT_TRUE(record);
    const Verdict verdict = evaluate_run(scenario, *record);
    EXPECT_EQ(verdict.outcome, Outcome::as_expected) << testing::PrintToString(verdict.reasons);
    EXPECT_GT(verdict.ops, 500U);
    const Result<Record> again = run_naive(scenario, options);  // a seed is a run
    ASSERT_TRUE(again);
    EXPECT_EQ(again->operations.size(), record->operations.size());
    EXPECT_EQ(again->read_back, record->read_back);
}

}  // namespace
}  // namespace loyal::lab
