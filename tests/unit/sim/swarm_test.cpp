#include "sim/swarm.h"

#include <gtest/gtest.h>

#include <chrono>
#include <set>
#include <thread>

#include "base/assert.h"
#include "crypto/identity.h"
#include "sim/shrink.h"

#include "planned.h"

namespace loyal::sim {
namespace {

class SimSeedRunnerTest : public ::testing::Test {
 protected:
    SimSeedRunnerTest() { crypto::initialize(); }
    // Two traitors of four lie alike: some runs fail.
    static void too_many_liars(Scenario& scenario) {
        scenario.timing = Timing::partial;
        scenario.scheming = Scheming::none;
        scenario.ending = Ending::recover;
        scenario.fault_model = consensus::FaultModel::byzantine;
        scenario.n = 4;
        scenario.clocks.assign(4, ClockShape{});
        scenario.traitors = {1, 2};
        scenario.plan = {planned(0, "fault", "1 lie-to-clients"), planned(0, "fault", "2 lie-to-clients")};
    }
};

TEST_F(SimSeedRunnerTest, runs_every_seed_once_however_many_processes_there_are) {
    SwarmOptions options;
    options.first = 100;
    options.seeds = 30;
    options.jobs = 1;
    const SwarmReport alone = run_swarm(options);
    options.jobs = 4;
    const SwarmReport together = run_swarm(options);
    EXPECT_EQ(alone.ran, 30U);
    EXPECT_EQ(together.ran, 30U);
    EXPECT_EQ(alone.totals.trace_hash, together.totals.trace_hash);
    EXPECT_TRUE(alone.failures.empty()) << alone.failures.front().seed << ": " << alone.failures.front().reason;
}

TEST_F(SimSeedRunnerTest, random_runs_cover_clients_that_fetch_a_large_read_result_from_a_single_replica) {
    for (const std::uint64_t seed : {7U, 11U}) {  // One for each size of the read window.
        SwarmOptions options;
        options.first = seed;
        options.seeds = 1;
        const SwarmReport report = run_swarm(options);
        EXPECT_TRUE(report.failures.empty()) << seed << ": " << report.failures.front().reason;
        EXPECT_GT(report.totals.reads_large, 0U) << seed;
    }
}

TEST_F(SimSeedRunnerTest, throttled_clients_get_correct_results_and_all_their_watch_events_in_random_runs) {
    SwarmOptions options;
    options.seeds = 16;
    options.throttles = true;
    options.mix.timing = Timing::partial;  // Every run then checks liveness.
    options.mix.watches = 64;              // Enough for lanes, and for work that needs several turns.
    const SwarmReport report = run_swarm(options);
    for (const SwarmFailure& failure : report.failures) {
        ADD_FAILURE() << "seed " << failure.seed << ": " << failure.reason;
    }
    EXPECT_GT(report.totals.throttled.busy, 0U);
    EXPECT_GT(report.totals.throttled.held, 0U);
    EXPECT_GT(report.totals.throttled.posted, 0U);
    EXPECT_GT(report.totals.changes_delivered, 0U);
}

TEST_F(SimSeedRunnerTest, reports_the_seeds_that_fail_with_the_reason) {
    SwarmOptions options;
    options.seeds = 10;
    options.jobs = 2;
    options.edit = too_many_liars;
    const SwarmReport report = run_swarm(options);
    EXPECT_EQ(report.ran, 10U);
    ASSERT_FALSE(report.failures.empty());
    EXPECT_NE(report.failures.front().reason.find("at "), std::string::npos);
}

TEST_F(SimSeedRunnerTest, an_aborted_run_fails_its_seed_and_the_remaining_seeds_still_run) {
    SwarmOptions options;
    options.seeds = 9;
    options.jobs = 3;
    options.edit = [](Scenario& scenario) {
        LOYAL_ASSERT(scenario.seed != 5, "seed five is unlucky");
        scenario.workload.operations = 1;
    };
    const SwarmReport report = run_swarm(options);
    EXPECT_EQ(report.ran, 9U);
    ASSERT_EQ(report.failures.size(), 1U);
    EXPECT_EQ(report.failures.front().seed, 5U);
    EXPECT_NE(report.failures.front().reason.find("seed five is unlucky"), std::string::npos)
        << report.failures.front().reason;
}

TEST_F(SimSeedRunnerTest, an_exception_in_a_worker_is_a_failure_of_its_seed) {
    SwarmOptions options;
    options.seeds = 3;
    options.edit = [](Scenario& scenario) {
        if (scenario.seed == 2) {
            throw std::out_of_range("seed two is unlucky");
        }
        scenario.workload.operations = 1;
    };
    const SwarmReport report = run_swarm(options);
    EXPECT_EQ(report.ran, 3U);
    ASSERT_EQ(report.failures.size(), 1U);
    EXPECT_EQ(report.failures.front().seed, 2U);
    EXPECT_NE(report.failures.front().reason.find("seed two is unlucky"), std::string::npos)
        << report.failures.front().reason;
}

// Sleeping stands in for waiting for a CPU. The limit is far above the cost of these runs, even with sanitizers.
TEST_F(SimSeedRunnerTest, only_a_seed_that_uses_up_its_own_cpu_time_fails_as_a_hang) {
    SwarmOptions options;
    options.seeds = 3;
    options.jobs = 2;
    options.seed_cpu_time_max = std::chrono::seconds(1);
    options.edit = [&](Scenario& scenario) {
        if (scenario.seed == 2) {
            std::this_thread::sleep_for(2 * options.seed_cpu_time_max);
        }
        for (volatile bool loops = scenario.seed == 1; loops;) {
        }
        scenario.plan.clear();
        scenario.workload.operations = 1;
    };
    const SwarmReport report = run_swarm(options);
    EXPECT_EQ(report.ran, 3U);
    ASSERT_EQ(report.failures.size(), 1U);
    EXPECT_EQ(report.failures.front().seed, 1U);
    EXPECT_EQ(report.failures.front().reason, "the run did not finish within 1 s of CPU time");
}

TEST_F(SimSeedRunnerTest, the_first_seed_runs_even_after_the_deadline) {
    for (const MixKind kind : {MixKind::ordinary, MixKind::rounds}) {
        SwarmOptions options;
        options.jobs = 2;
        options.mix.kind = kind;
        options.deadline = std::chrono::steady_clock::now();
        const SwarmReport report = run_swarm(options);
        EXPECT_EQ(report.ran, 1U);
        EXPECT_GT(report.totals.events, 0U);
    }
}

TEST_F(SimSeedRunnerTest, the_seeds_that_started_before_the_deadline_finish_and_have_no_gap) {
    SwarmOptions options;
    options.seeds = UINT64_MAX;
    options.jobs = 2;
    options.deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(300);
    options.edit = [&](Scenario& scenario) {
        if (scenario.seed == 1) {
            std::this_thread::sleep_until(*options.deadline);
        }
        scenario.workload.operations = 1;
    };
    std::set<std::uint64_t> seeds;
    options.on_run = [&](std::uint64_t seed, const RunResult&) { seeds.insert(seed); };
    const SwarmReport report = run_swarm(options);
    ASSERT_EQ(seeds.size(), report.ran);
    ASSERT_TRUE(seeds.contains(1));
    EXPECT_EQ(*seeds.rbegin(), report.ran);
}

TEST_F(SimSeedRunnerTest,
       needless_view_changes_or_excess_traffic_are_tolerated_only_in_a_small_share_of_simulated_runs) {
    EXPECT_EQ(waste_budget(500), 0U);
    EXPECT_EQ(waste_budget(50'000), 10U);
    SwarmReport report;
    report.ran = 2'000;
    report.failures = {{1, "fork"}, {2, "view change", {}, true}, {3, "traffic", {}, true}};
    EXPECT_TRUE(take_budgeted(report).empty());
    ASSERT_EQ(report.failures.size(), 3U);
    report.failures.pop_back();
    EXPECT_EQ(take_budgeted(report).size(), 1U);
    ASSERT_EQ(report.failures.size(), 1U);
    EXPECT_EQ(report.failures.front().seed, 1U);
}

TEST_F(SimSeedRunnerTest, an_excess_traffic_finding_does_not_hide_a_later_invariant_violation) {
    SwarmOptions options;
    options.seeds = 2;
    options.mix.kind = MixKind::load;
    options.mix.geography = "80ms";
    options.mix.mbit = 20;
    options.mix.large_bytes = 1'000'000;
    options.mix.load.seconds = 6;
    options.mix.load.callers = 1;
    options.edit = [](Scenario& scenario) {
        scenario.core.rules_off = {"N10-transit"};  // Backup replicas fetch the block that is already arriving.
        if (scenario.seed == 2) {
            scenario.ending = Ending::recover;
            scenario.recovery_max_us = 0;
        }
    };
    const SwarmReport report = run_swarm(options);
    ASSERT_EQ(report.failures.size(), 2U);
    EXPECT_TRUE(report.failures[0].is_wasteful) << report.failures[0].reason;
    EXPECT_FALSE(report.failures[1].is_wasteful);
    EXPECT_NE(report.failures[1].reason.find("TRAFFIC"), std::string::npos) << report.failures[1].reason;
}

TEST_F(SimSeedRunnerTest, a_multi_seed_simulation_stops_early_once_the_configured_number_of_seeds_has_failed) {
    SwarmOptions options;
    options.seeds = 100'000;
    options.jobs = 2;
    options.failures_max = 2;
    options.edit = too_many_liars;
    EXPECT_LT(run_swarm(options).ran, 1'000U);
}

TEST_F(SimSeedRunnerTest, a_shrunk_failing_scenario_still_fails_and_has_no_more_faults_than_the_original) {
    // Without deduplication any retry executes twice.
    Reduction reduction;
    reduction.rules_off = {"C4"};
    std::uint64_t seed = 1;
    while (run_isolated(reduction.apply(seed)).passed) {
        ASSERT_LT(++seed, 500U) << "no seed shows the fault";
    }
    const Shrunk shrunk = shrink(seed, reduction, 60);
    EXPECT_FALSE(shrunk.failure.empty());
    const Scenario before = reduction.apply(seed), after = shrunk.reduction.apply(seed);
    EXPECT_LE(after.plan.size(), before.plan.size());
    EXPECT_FALSE(run_isolated(after).passed) << "what it prints still fails";
    EXPECT_NE(shrunk.reduction.command(seed).find("--without C4"), std::string::npos);
}

}  // namespace
}  // namespace loyal::sim
