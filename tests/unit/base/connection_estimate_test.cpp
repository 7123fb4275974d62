#include "base/connection_estimate.h"

#include <gtest/gtest.h>

namespace loyal {
namespace {

TEST(RttAndBandwidthEstimator, one_slow_sample_raises_the_timeout_but_not_the_minimum_round_trip_time) {
    ConnectionEstimate estimate;
    EXPECT_FALSE(estimate.has_round_trip());
    for (int i = 0; i < 30; ++i) {
        estimate.add_round_trip(80'000);
    }
    EXPECT_LT(estimate.overdue_us(), 81'000U);
    estimate.add_round_trip(240'000);
    EXPECT_EQ(estimate.least_us(), 80'000U);
    EXPECT_EQ(estimate.smoothed_us(), 100'000U);
    EXPECT_GE(estimate.overdue_us(), 240'000U);
}

TEST(RttAndBandwidthEstimator, the_round_trip_time_estimate_adapts_to_a_lasting_change_within_eight_samples) {
    ConnectionEstimate estimate;
    estimate.add_round_trip(100);
    for (const std::uint64_t round_trip_us : {300'000UL, 100UL}) {
        for (int i = 0; i < 8; ++i) {
            estimate.add_round_trip(round_trip_us);
        }
        EXPECT_EQ(estimate.least_us(), round_trip_us);
        EXPECT_EQ(estimate.smoothed_us(), round_trip_us);
    }
}

TEST(RttAndBandwidthEstimator, extreme_samples_are_clamped) {
    ConnectionEstimate slow, fast;
    slow.add_round_trip(UINT64_MAX);
    slow.add_transfer(1, UINT64_MAX);
    fast.add_transfer(UINT64_MAX, 0);
    EXPECT_EQ(slow.smoothed_us(), ConnectionEstimate::round_trip_us_max);
    EXPECT_EQ(slow.bytes_per_ms(), ConnectionEstimate::bytes_per_ms_least);
    EXPECT_EQ(fast.bytes_per_ms(), ConnectionEstimate::bytes_per_ms_most);
}

TEST(RttAndBandwidthEstimator, one_short_burst_yields_no_bandwidth_estimate) {
    ConnectionEstimate estimate;
    estimate.add_transfer(20'000, 1);
    EXPECT_EQ(estimate.bytes_per_ms(), std::nullopt);
    estimate.add_transfer(80'000, 79'999);
    EXPECT_EQ(estimate.bytes_per_ms(), 1'250U);
}

TEST(RttAndBandwidthEstimator, nth_smallest_returns_the_largest_value_if_n_exceeds_the_count) {
    EXPECT_EQ(nth_smallest({30, 10, 20}, 2), 20U);
    EXPECT_EQ(nth_smallest({30, 10, 20}, 5), 30U);
    EXPECT_EQ(nth_smallest({30}, 0), 0U);
    EXPECT_EQ(nth_smallest({}, 1), 0U);
}

}  // namespace
}  // namespace loyal
