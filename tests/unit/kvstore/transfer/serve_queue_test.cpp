#include "kvstore/transfer/serve_queue.h"

#include <gtest/gtest.h>

namespace loyal::kvstore {
namespace {

TEST(StateTransferServeQueueTest,
     a_state_transfer_peer_that_stops_reading_gets_bounded_responses_and_delays_no_other_peer) {
    const consensus::ReplicaIndex greedy(1), other(2);
    ServeQueue queue;
    std::size_t unsent = 0;
    const auto backlog = [&](consensus::ReplicaIndex peer) { return peer == greedy ? unsent : 0; };
    constexpr std::uint32_t requests = 1'000;
    for (std::uint32_t index = 0; index < requests; ++index) {
        queue.push(greedy, {consensus::Height(1), consensus::StatePart::leaves, index, {}});
    }
    const auto first = queue.take(backlog);
    ASSERT_EQ(first.size(), ServeQueue::reading_max);
    EXPECT_EQ(first.front().second.index, requests - ServeQueue::waiting_max);
    EXPECT_TRUE(queue.take(backlog).empty());

    queue.served(greedy);
    unsent = ServeQueue::backlog_bytes_max;
    queue.push(other, {});
    const auto second = queue.take(backlog);
    ASSERT_EQ(second.size(), 1U);
    EXPECT_EQ(second.front().first, other);

    unsent = 0;
    EXPECT_EQ(queue.take(backlog).size(), 1U);
}

}  // namespace
}  // namespace loyal::kvstore
