// When pending writes count as an outage.
#include "gateway/quorum/ordering_stall.h"

#include <gtest/gtest.h>

namespace loyal::gateway {
namespace {

constexpr std::chrono::seconds usual_write(1);

TEST(OrderingStallTest, a_throttled_write_is_not_a_consensus_stall_while_probes_commit) {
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

TEST(OrderingStallTest, further_writes_and_probes_do_not_restart_a_stall) {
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
