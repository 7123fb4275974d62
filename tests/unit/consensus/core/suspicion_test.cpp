// The parts of failure detection by themselves: samples, phi accrual and recent sums.
#include "consensus/core/suspicion.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <cmath>

namespace loyal::consensus::test {
namespace {

constexpr std::uint64_t beat_ms = 50;

// ---- Samples

RC_GTEST_PROP(FailureDetectorSamples, percentile_mean_and_deviation_cover_only_the_most_recent_samples,
              (const std::vector<std::uint16_t>& values, std::uint8_t percent)) {
    constexpr std::size_t capacity = 20;
    Samples samples(capacity);
    for (const std::uint64_t value : values) {
        samples.add(value);
    }
    std::vector<std::uint64_t> last(values.end() - static_cast<std::ptrdiff_t>(std::min(values.size(), capacity)),
                                    values.end());
    RC_ASSERT(samples.size() == last.size());
    if (last.empty()) {
        RC_ASSERT(!samples.percentile(50));
        return;
    }
    std::sort(last.begin(), last.end());
    const std::uint64_t asked = percent % 101;
    const std::uint64_t found = *samples.percentile(asked);
    const auto not_above = static_cast<std::uint64_t>(std::upper_bound(last.begin(), last.end(), found) - last.begin());
    const auto below = static_cast<std::uint64_t>(std::lower_bound(last.begin(), last.end(), found) - last.begin());
    RC_ASSERT(not_above * 100 >= asked * last.size());
    RC_ASSERT(below == 0 || below * 100 < asked * last.size());
    double sum = 0, squares = 0;
    for (const std::uint64_t value : last) {
        sum += static_cast<double>(value);
    }
    const double mean = sum / static_cast<double>(last.size());
    for (const std::uint64_t value : last) {
        squares += (static_cast<double>(value) - mean) * (static_cast<double>(value) - mean);
    }
    RC_ASSERT(std::abs(samples.mean() - mean) < 1e-6);
    RC_ASSERT(std::abs(samples.deviation() - std::sqrt(squares / static_cast<double>(last.size()))) < 0.01);
}

// ---- Phi

TEST(PhiAccrualFailureDetector,
     the_phi_accrual_suspicion_level_is_minus_log10_of_the_probability_that_a_heartbeat_arrives_even_later) {
    EXPECT_NEAR(phi_of(100, 100, 10), 0.30103, 1e-4);  // one half
    EXPECT_NEAR(phi_of(123.263, 100, 10), 2.0, 1e-3);  // one in a hundred
    EXPECT_NEAR(phi_of(156.120, 100, 10), 8.0, 1e-2);  // one in a hundred million
    EXPECT_EQ(phi_of(1e9, 100, 10), phi_max);
    EXPECT_GE(phi_of(0, 100, 10), 0.0);
}

HeartbeatWindow regular(std::uint64_t interval_ms, std::size_t beats, std::uint64_t& now_ms) {
    HeartbeatWindow window;
    window.restart(now_ms, beat_ms);
    for (std::size_t i = 0; i < beats; ++i) {
        now_ms += interval_ms;
        window.arrived(now_ms);
    }
    return window;
}

// First silence at which phi reaches 8.
std::uint64_t patience_ms(const HeartbeatWindow& window, std::uint64_t now_ms) {
    std::uint64_t silence = 0;
    while (window.phi(now_ms + silence) < 8) {
        ++silence;
    }
    return silence;
}

TEST(HeartbeatFailureDetector, a_regular_peer_is_suspected_sooner_than_an_irregular_one) {
    std::uint64_t now_ms = 1'000;
    const HeartbeatWindow steady = regular(beat_ms, 100, now_ms);
    const std::uint64_t calm = patience_ms(steady, now_ms);
    HeartbeatWindow noisy;
    noisy.restart(now_ms, beat_ms);
    for (int i = 0; i < 100; ++i) {
        now_ms += i % 3 == 0 ? 180 : 60;
        noisy.arrived(now_ms);
    }
    EXPECT_GT(calm, 5 * beat_ms);
    EXPECT_LT(calm, 8 * beat_ms);
    EXPECT_GT(patience_ms(noisy, now_ms), calm + beat_ms);
}

TEST(HeartbeatFailureDetector, the_failure_timeout_stays_bounded_when_a_peer_gradually_slows_its_heartbeats) {
    std::uint64_t now_ms = 1'000;
    HeartbeatWindow window;
    window.restart(now_ms, beat_ms);
    for (double pause = beat_ms; pause < 10'000; pause *= 1.02) {
        now_ms += static_cast<std::uint64_t>(pause);
        window.arrived(now_ms);
    }
    // Mean at most 4 intervals, deviation at most half the range, or the floor.
    EXPECT_LE(patience_ms(window, now_ms), 4 * beat_ms + 6 * 2 * beat_ms);
    EXPECT_GT(window.interval_ms(), 1'000) << "what is shown is what was measured";
}

TEST(HeartbeatFailureDetector, message_bursts_do_not_shorten_the_failure_timeout_but_gaps_between_them_lengthen_it) {
    std::uint64_t now_ms = 1'000;
    HeartbeatWindow window = regular(beat_ms, 50, now_ms);
    const std::uint64_t before = patience_ms(window, now_ms);
    for (int i = 0; i < 1'000; ++i) {
        window.arrived(++now_ms);  // proposals, one a millisecond
    }
    EXPECT_NEAR(static_cast<double>(patience_ms(window, now_ms)), static_cast<double>(before), 2);
    HeartbeatWindow gaps;
    gaps.restart(now_ms, beat_ms);
    for (int i = 0; i < 100; ++i) {
        now_ms += 150;
        for (int j = 0; j < 10; ++j) {
            gaps.arrived(++now_ms);
        }
    }
    EXPECT_GT(patience_ms(gaps, now_ms), before + beat_ms);
}

TEST(HeartbeatFailureDetector, restarting_the_failure_detector_discards_its_heartbeat_interval_samples) {
    std::uint64_t now_ms = 1'000;
    HeartbeatWindow window = regular(4 * beat_ms, 100, now_ms);
    EXPECT_TRUE(window.trained());
    window.restart(now_ms, beat_ms);
    EXPECT_FALSE(window.trained());
    EXPECT_LT(window.phi(now_ms), 1);
}

TEST(FailureDetectorWindowSum,
     a_sliding_window_counter_returns_the_sum_added_since_a_given_tick_and_drops_old_entries) {
    LatelyAdded bytes;
    EXPECT_EQ(bytes.since(0), 0U);
    bytes.add(5, 100);
    bytes.add(5, 20);
    bytes.add(9, 3);
    EXPECT_EQ(bytes.since(0), 123U);
    EXPECT_EQ(bytes.since(5), 123U);
    EXPECT_EQ(bytes.since(6), 3U);
    EXPECT_EQ(bytes.since(10), 0U);
    for (std::uint64_t tick = 10; tick < 100'000; ++tick) {
        bytes.add(tick, 1);
    }
    EXPECT_EQ(bytes.since(99'990), 10U);
    EXPECT_LT(bytes.since(0), 10'000U) << "of the last ones only";
}

}  // namespace
}  // namespace loyal::consensus::test
