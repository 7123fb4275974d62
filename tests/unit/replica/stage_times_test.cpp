// Each stage of a write is counted where it happened, and nowhere else.
#include "replica/stage_times.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using consensus::Height;
using consensus::PersistId;

consensus::Block block_with(std::uint64_t height, std::initializer_list<std::uint8_t> envelopes) {
    consensus::Block block;
    block.header.height = Height(height);
    for (const std::uint8_t mark : envelopes) {
        consensus::Envelope envelope;
        envelope.digest.bytes.fill(mark);
        block.envelopes.push_back(envelope);
    }
    return block;
}

std::uint64_t count(const StageTimes& times, Stage stage) {
    return times.of(stage).total();
}

TEST(WriteStageLatencyMetrics, request_latency_is_sampled_once_per_request_and_only_for_directly_connected_clients) {
    StageTimes times;
    crypto::Digest envelope;
    envelope.bytes.fill(7);
    const auto now = StageTimes::Clock::now();
    times.checked(envelope, now - std::chrono::milliseconds(3), now - std::chrono::milliseconds(1));
    EXPECT_EQ(count(times, Stage::received), 1U);
    EXPECT_GE(times.of(Stage::received).sum_us(), 2'000U);
    EXPECT_GE(times.of(Stage::checked).sum_us(), 1'000U);
    times.ordered(block_with(1, {5, 7}));  // 5 came by way of another replica
    EXPECT_EQ(count(times, Stage::ordered), 1U);
    times.ordered(block_with(2, {7}));  // a repetition was measured already
    EXPECT_EQ(count(times, Stage::ordered), 1U);
}

TEST(WriteStageLatencyMetrics, a_group_commit_records_one_sync_latency_sample_for_each_log_write) {
    StageTimes times;
    times.persisting(PersistId(1));
    times.persisting(PersistId(2));
    times.persisting(PersistId(3));
    times.persisted(PersistId(2));
    EXPECT_EQ(count(times, Stage::synced), 2U);
    times.persisted(PersistId(3));
    EXPECT_EQ(count(times, Stage::synced), 3U);
}

TEST(WriteStageLatencyMetrics, one_reply_latency_sample_is_recorded_for_each_executed_block) {
    StageTimes times;
    times.answered();
    EXPECT_EQ(count(times, Stage::answered), 0U);
    times.ordered(block_with(1, {}));
    times.ordered(block_with(2, {}));
    times.executed(Height(1));
    times.executed(Height(2));
    times.answered();
    times.answered();
    EXPECT_EQ(count(times, Stage::executed), 2U);
    EXPECT_EQ(count(times, Stage::answered), 2U);
}

TEST(WriteStageLatencyMetrics, execution_latency_is_still_sampled_when_execution_restarts_from_a_lower_block_height) {
    StageTimes times;
    times.ordered(block_with(8, {}));
    times.ordered(block_with(9, {}));
    times.ordered(block_with(5, {}));
    times.executed(Height(5));
    EXPECT_EQ(count(times, Stage::executed), 1U);
}

}  // namespace
}  // namespace loyal::replica
