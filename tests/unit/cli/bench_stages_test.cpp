// Tests how `bench --stages` reads the replicas' status responses, which a Byzantine replica can forge.
#include "cli/bench/stages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/unit/health/responses.h"

namespace loyal::cli {
namespace {

using test::reported_status;

TEST(BenchCommitStageLatency, the_mean_latency_of_a_commit_stage_covers_only_the_interval_between_two_status_samples) {
    const auto stages = stages_between(
        {reported_status(0, R"({"role":"primary","stages":{"ordered":{"count":10,"microseconds":90000}}})")},
        {reported_status(0, R"({"role":"primary","stages":{"ordered":{"count":14,"microseconds":100000}}})")});
    ASSERT_EQ(stages.size(), 1U);
    EXPECT_EQ(stages[0]["role"], "primary");
    EXPECT_EQ(stages[0]["ordered"]["count"], 4);
    EXPECT_DOUBLE_EQ(stages[0]["ordered"]["mean_ms"].get<double>(), 2.5);
    EXPECT_FALSE(stages[0].contains("synced")) << "nothing was";
    EXPECT_THAT(stages_text(stages), ::testing::HasSubstr("2.500"));
}

TEST(BenchCommitStageLatency, implausible_latency_counters_reported_by_a_replica_are_ignored) {
    const health::ReportedStatus away = reported_status(3, "", false);
    const health::ReportedStatuses before = {
        reported_status(0, "no JSON"), reported_status(1, R"({"stages":{"ordered":{"count":9,"microseconds":1}}})"),
        reported_status(2, R"({"role":["x"],"stages":{"ordered":7,"synced":{"count":"many","microseconds":-1}}})"),
        away};
    const auto stages =
        stages_between(before, {reported_status(0, "{}"), reported_status(1, R"({"stages":{"ordered":{"count":3}}})"),
                                reported_status(2, R"({"role":["x"],"stages":[]})"), away});
    ASSERT_EQ(stages.size(), 2U);
    EXPECT_FALSE(stages[0].contains("ordered")) << "it went back";
    EXPECT_THAT(stages_text(stages), ::testing::HasSubstr("unknown"));
}

}  // namespace
}  // namespace loyal::cli
