#include "sim/rounds/rounds.h"

#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/rounds/guide.h"
#include "sim/shrink.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

class SimCoverageGuidedSearchTest : public ::testing::Test {
 protected:
    SimCoverageGuidedSearchTest() {
        crypto::initialize();
        options_.mix.kind = MixKind::rounds;
    }
    SwarmOptions options_;
};

TEST_F(SimCoverageGuidedSearchTest, coverage_guided_runs_pass_with_identical_results_for_any_number_of_workers) {
    options_.seeds = 110;  // Three generations.
    const SwarmReport alone = run_swarm(options_);
    options_.jobs = 3;
    const SwarmReport together = run_swarm(options_);
    options_.guided = false;
    const SwarmReport unguided = run_swarm(options_);
    EXPECT_TRUE(alone.failures.empty()) << alone.failures.front().seed << ": " << alone.failures.front().reason;
    EXPECT_EQ(alone.totals.completed, 110U);
    EXPECT_GT(alone.states, 20U);
    EXPECT_EQ(alone.states, together.states);
    EXPECT_EQ(alone.totals.trace_hash, together.totals.trace_hash);
    EXPECT_NE(alone.totals.trace_hash, unguided.totals.trace_hash);
}

TEST_F(SimCoverageGuidedSearchTest,
       simulations_whose_schedules_start_alike_reach_the_same_first_states_regardless_of_the_seed) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        const Scenario first = make_scenario(seed, options_.mix);
        Mix continued = options_.mix;
        continued.prefix.assign(first.schedule.begin(), first.schedule.begin() + 5);
        const RunNumbers one = run_scenario(first).numbers;
        const RunNumbers other = run_scenario(make_scenario(seed + 100, continued)).numbers;
        EXPECT_TRUE(std::equal(one.states.begin(), one.states.begin() + 4, other.states.begin())) << seed;
        EXPECT_NE(one.trace_hash, other.trace_hash) << seed;
    }
}

TEST_F(SimCoverageGuidedSearchTest, coverage_guidance_prefers_the_shortest_schedule_that_reaches_a_rare_state) {
    Guide guide;
    RunNumbers numbers;
    numbers.states = {1, 1, 2};
    guide.learn({10, 11, 12, 13}, numbers);
    numbers.states = {1, 2, 1};
    guide.learn({20, 21, 22, 23}, numbers);
    numbers.states = {1};
    for (int i = 0; i < 100; ++i) {
        guide.learn({30, 31}, numbers);
    }
    EXPECT_EQ(guide.states(), 2U);
    std::map<std::vector<std::uint32_t>, int> chosen;
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        ++chosen[guide.prefix_for(seed)];
    }
    EXPECT_GT((chosen[{20, 21, 22}]), 150);
    EXPECT_GT((chosen[{}]), 50);
    EXPECT_LT((chosen[{30, 31}]), 15);
}

TEST_F(SimCoverageGuidedSearchTest, a_coverage_guided_failure_is_reproduced_from_its_seed_and_schedule_prefix) {
    Reduction replay;
    replay.mix = options_.mix;
    replay.rules_off = {"V4-fast"};
    options_.edit = [&](Scenario& scenario) { scenario.core.rules_off = replay.rules_off; };
    options_.seeds = 200;
    const SwarmReport report = run_swarm(options_);
    const auto guided = std::ranges::find_if(report.failures, [](const auto& each) { return !each.prefix.empty(); });
    ASSERT_NE(guided, report.failures.end());
    replay.mix.prefix = guided->prefix;
    EXPECT_EQ(run_isolated(replay.apply(guided->seed)).failure, guided->reason);
    EXPECT_NE(replay.command(guided->seed).find(" --prefix " + std::to_string(guided->prefix[0])), std::string::npos);
}

TEST_F(SimCoverageGuidedSearchTest,
       the_simulator_rejects_a_preset_schedule_that_is_too_long_or_unsupported_by_the_scenario_type) {
    options_.mix.prefix.assign(schedule_prefix_max, 1);
    EXPECT_TRUE(check_mix(options_.mix).has_value());
    options_.mix.prefix.push_back(1);
    EXPECT_FALSE(check_mix(options_.mix).has_value());
    Mix ordinary;
    ordinary.prefix = {1};
    EXPECT_FALSE(check_mix(ordinary).has_value());
}

}  // namespace
}  // namespace loyal::sim
