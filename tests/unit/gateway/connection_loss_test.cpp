// When the gateway refuses calls that require a leader, before a probe has timed out.
#include "gateway/quorum/connection_loss.h"

#include <gtest/gtest.h>

namespace loyal::gateway {
namespace {

client::Connections of_four(std::size_t open, std::size_t unreachable, std::uint32_t epoch = 0) {
    return {.epoch = epoch, .replicas = 4, .quorum = 3, .open = open, .unreachable = unreachable};
}

TEST(GatewayQuorumLossTest, the_gateway_reports_quorum_loss_until_it_reconnects_to_a_quorum_of_replicas) {
    ConnectionLoss loss;
    EXPECT_FALSE(loss.observe(of_four(4, 0)));
    EXPECT_FALSE(loss.observe(of_four(3, 1)));
    EXPECT_TRUE(loss.observe(of_four(2, 2)));
    EXPECT_FALSE(loss.observe(of_four(3, 1)));
}

TEST(GatewayQuorumLossTest, no_quorum_loss_is_reported_if_the_gateway_never_reached_a_quorum) {
    ConnectionLoss loss;
    EXPECT_FALSE(loss.observe(of_four(0, 0)));
    EXPECT_FALSE(loss.observe(of_four(2, 2)));
}

TEST(GatewayQuorumLossTest, a_membership_change_does_not_count_as_a_lost_quorum) {
    ConnectionLoss loss;
    EXPECT_FALSE(loss.observe(of_four(4, 0)));
    EXPECT_FALSE(loss.observe(of_four(0, 0))) << "the connections close before the client learns of the new epoch";
    EXPECT_FALSE(loss.observe(of_four(2, 2, 1)));
}

TEST(GatewayQuorumLossTest, a_removed_client_key_does_not_count_as_a_lost_quorum) {
    ConnectionLoss loss;
    EXPECT_FALSE(loss.observe(of_four(4, 0)));
    client::Connections removed = of_four(0, 4);
    removed.rejecting = 3;
    EXPECT_FALSE(loss.observe(removed));
}

TEST(GatewayQuorumLossTest, quorum_loss_is_cleared_only_by_a_probe_that_began_after_the_loss) {
    ConnectionLoss loss;
    const bool before = loss.observe(of_four(4, 0));
    const bool after = loss.observe(of_four(2, 2));
    loss.probed(before);
    EXPECT_TRUE(loss.observe(of_four(2, 2)));
    loss.probed(after);
    EXPECT_FALSE(loss.observe(of_four(2, 2)));
}

}  // namespace
}  // namespace loyal::gateway
