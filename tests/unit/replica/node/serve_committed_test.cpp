#include "replica/node/serve_committed.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using consensus::ReplicaIndex;

consensus::ServeCommitted request_of(std::uint16_t peer, std::uint32_t bytes_max) {
    return {ReplicaIndex(peer), consensus::Height(1), consensus::Height(9), {}, 1, bytes_max};
}

TEST(CatchUpResponsesInFlight, a_peer_without_pipelining_has_at_most_one_catch_up_response_in_flight) {
    AnswersUnderWay answers;
    EXPECT_TRUE(answers.begin(request_of(1, 0)));
    EXPECT_FALSE(answers.begin(request_of(1, 0))) << "it is being read";
    EXPECT_TRUE(answers.begin(request_of(2, 0)));
    EXPECT_TRUE(answers.read(ReplicaIndex(1)));
    SharedBytes frame = std::make_shared<const Bytes>(100);
    answers.queued(ReplicaIndex(1), frame);
    EXPECT_FALSE(answers.begin(request_of(1, 0))) << "it waits in the link's queue";
    frame.reset();
    EXPECT_TRUE(answers.begin(request_of(1, 0)));
    EXPECT_TRUE(answers.read(ReplicaIndex(1)));
    EXPECT_TRUE(answers.begin(request_of(1, 0))) << "there was no answer";
}

TEST(CatchUpResponsesInFlight,
     pipelined_catch_up_requests_of_a_peer_are_limited_by_count_and_by_queued_response_bytes) {
    AnswersUnderWay answers;
    for (std::size_t i = 0; i < AnswersUnderWay::responses_max; ++i) {
        EXPECT_TRUE(answers.begin(request_of(1, 1'000)));
    }
    EXPECT_FALSE(answers.begin(request_of(1, 1'000)));
    EXPECT_TRUE(answers.read(ReplicaIndex(1)));
    SharedBytes frame = std::make_shared<const Bytes>(AnswersUnderWay::queued_bytes_max);
    answers.queued(ReplicaIndex(1), frame);
    EXPECT_FALSE(answers.read(ReplicaIndex(1)));
    EXPECT_FALSE(answers.begin(request_of(1, 1'000)));
    frame.reset();
    EXPECT_TRUE(answers.begin(request_of(1, 1'000)));
}

}  // namespace
}  // namespace loyal::replica
