// Tests of the check of the stated bound on delay.
#include "sim/bound_checker.h"

#include <gmock/gmock.h>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/world.h"

namespace loyal::sim {
namespace {

// Returns the second in which the checker fails four replicas with default timers that never commit a request.
std::uint64_t second_of_violation(TimeUs view_us, const char* expected) {
    const Scenario scenario;
    const Disturbances none(scenario);
    BoundChecker checker(scenario, none);
    for (TimeUs now = 0; now < 200 * second; now += 10 * ms) {
        const consensus::View view(now / view_us);
        if (const Finding finding =
                checker.check({{1, view, view, now}, {2, view, view, now}, {3, view, view, now}}, now)) {
            EXPECT_THAT(*finding, testing::HasSubstr(expected));
            return now / second;
        }
    }
    return 0;
}

TEST(SimLatencyBoundCheckerTest, detects_a_view_that_outlasts_its_deadline_without_committing_a_block) {
    EXPECT_EQ(second_of_violation(40 * second, "view 0 has had work"), 33U);
}

TEST(SimLatencyBoundCheckerTest, detects_a_request_that_waits_too_long_across_repeated_view_changes) {
    EXPECT_EQ(second_of_violation(second, "have held a request"), 53U);
}

// Without T1, T5 and T7, the replicas behave as if their allowances had no limit.
TEST(SimLatencyBoundCheckerTest, the_time_limit_per_view_bounds_request_latency_when_f_consecutive_primaries_censor) {
    crypto::initialize();
    Mix mix;
    mix.kind = MixKind::load;
    mix.load.replicas = 7;
    mix.load.seconds = 5;
    mix.load.callers = 1;
    mix.load.pause_ms = 200;
    mix.load.fault = "censor=client:c0";
    mix.load.faulty_count = 2;
    Scenario scenario = make_scenario(1, mix);
    scenario.core.tenure_ms = 1'000;
    scenario.core.rules_off = {"T1", "T5", "T7"};
    const RunResult result = run_scenario(scenario);
    EXPECT_EQ(result.failure, "");
    EXPECT_GT(result.numbers.slowest_us, 2 * second) << "the request must wait for both traitors";
    scenario.core.rules_off.emplace_back("L5");
    EXPECT_THAT(run_scenario(scenario).failure, testing::HasSubstr("DELAY: view"));
}

}  // namespace
}  // namespace loyal::sim
