// When pending writes count as an outage.
#include "gateway/quorum/ordering_stall.h"

#include <gtest/gtest.h>

namespace loyal::gateway {
namespace {

constexpr std::chrono::seconds usual_write(1);

TEST(GatewayConsensusStallTest, the_gateway_reports_no_consensus_stall_for_a_slow_write_while_its_own_probes_commit) {
    OrderingStall stall;
    OrderingStall::Time now;
    for (int round = 0; round < 3; ++round) {
        stall.suspect(now);
        EXPECT_FALSE(stall.begin_probe(now, usual_write));
        now += std::chrono::minutes(1);
        EXPECT_TRUE(stall.begin_probe(now, usual_write));
        EXPECT_EQ(stall.duration_ms(now), 0U);
        stall.clear();
    }
    EXPECT_FALSE(stall.begin_probe(now + std::chrono::minutes(1), usual_write));
}

TEST(GatewayConsensusStallTest, further_writes_and_probes_do_not_reset_the_measured_duration_of_a_consensus_stall) {
    OrderingStall stall;
    OrderingStall::Time now;
    for (int second = 0; second <= 30; ++second, now += usual_write) {
        stall.suspect(now);
        EXPECT_EQ(stall.begin_probe(now, usual_write), second > 0);
    }
    EXPECT_EQ(stall.duration_ms(now), 30'000U);
}

}  // namespace
}  // namespace loyal::gateway
