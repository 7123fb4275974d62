// What `bench --stages` makes of the replicas' words, of which a traitor's may be anything.
#include "cli/bench/stages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace loyal::cli {
namespace {

client::ReplicaStatus said(std::uint16_t id, const std::string& json) {
    client::ReplicaStatus status;
    status.replica = consensus::ReplicaId(id);
    status.reachable = true;
    status.json = json;
    return status;
}

TEST(BenchCommitStageLatency, the_mean_latency_of_a_commit_stage_covers_only_the_interval_between_two_status_samples) {
    const auto stages =
        stages_between({said(0, R"({"role":"primary","stages":{"ordered":{"count":10,"microseconds":90000}}})")},
                       {said(0, R"({"role":"primary","stages":{"ordered":{"count":14,"microseconds":100000}}})")});
    ASSERT_EQ(stages.size(), 1U);
    EXPECT_EQ(stages[0]["role"], "primary");
    EXPECT_EQ(stages[0]["ordered"]["count"], 4);
    EXPECT_DOUBLE_EQ(stages[0]["ordered"]["mean_ms"].get<double>(), 2.5);
    EXPECT_FALSE(stages[0].contains("synced")) << "nothing was";
    EXPECT_THAT(stages_text(stages), ::testing::HasSubstr("2.500"));
}

TEST(BenchCommitStageLatency, implausible_latency_counters_reported_by_a_replica_are_ignored) {
    client::ReplicaStatus away;
    away.replica = consensus::ReplicaId(3);
    const std::vector<client::ReplicaStatus> before = {
        said(0, "no JSON"), said(1, R"({"stages":{"ordered":{"count":9,"microseconds":1}}})"),
        said(2, R"({"role":["x"],"stages":{"ordered":7,"synced":{"count":"many","microseconds":-1}}})"), away};
    const auto stages = stages_between(before, {said(0, "{}"), said(1, R"({"stages":{"ordered":{"count":3}}})"),
                                                said(2, R"({"role":["x"],"stages":[]})"), away});
    ASSERT_EQ(stages.size(), 2U);
    EXPECT_FALSE(stages[0].contains("ordered")) << "it went back";
    EXPECT_THAT(stages_text(stages), ::testing::HasSubstr("?"));
}

}  // namespace
}  // namespace loyal::cli
