#include "replica/workers/scrub_pace.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using std::chrono::microseconds;

// A clock that a step of the scrub moves on.
class DiskScrubRateLimitTest : public ::testing::Test {
 protected:
    // How many steps were made, each of which took `cost` and ended with `end`.
    int look(microseconds cost, ScrubPace::Step end = ScrubPace::Step::more) {
        int steps = 0;
        pace_.look([this] { return now_; },
                   [&] {
                       ++steps;
                       now_ += cost;
                       return end;
                   });
        return steps;
    }
    ScrubPace pace_;
    ScrubPace::Time now_ = ScrubPace::Time() + std::chrono::hours(1);
};

TEST_F(DiskScrubRateLimitTest, the_disk_scrubber_pauses_until_the_next_period_once_its_time_budget_is_used) {
    const ScrubPace::Time begin = now_;
    EXPECT_EQ(look(microseconds(20)), ScrubPace::share / microseconds(20));
    EXPECT_EQ(look(microseconds(20)), 0);
    now_ = begin + ScrubPace::period - microseconds(1);
    EXPECT_EQ(look(microseconds(20)), 0);
    now_ = begin + ScrubPace::period;
    EXPECT_EQ(look(microseconds(20)), ScrubPace::share / microseconds(20));
}

TEST_F(DiskScrubRateLimitTest,
       a_scrub_step_that_exceeds_its_time_budget_is_followed_by_a_proportional_but_capped_pause) {
    const ScrubPace::Time begin = now_;
    EXPECT_EQ(look(ScrubPace::share * 10), 1);
    now_ = begin + 10 * ScrubPace::period - microseconds(1);
    EXPECT_EQ(look(ScrubPace::share), 0);
    now_ = begin + 10 * ScrubPace::period;
    EXPECT_EQ(look(ScrubPace::share * 1'000), 1);
    now_ += ScrubPace::pause_max;
    EXPECT_EQ(look(ScrubPace::share), 1) << "a busy machine does not end the scrub";
}

TEST_F(DiskScrubRateLimitTest, short_scrub_passes_start_only_once_per_interval) {
    EXPECT_EQ(look(microseconds(10), ScrubPace::Step::round_over), 1);
    const ScrubPace::Time first = now_;
    int rounds = 0;
    while (now_ < first + 10 * ScrubPace::round_every) {
        rounds += look(microseconds(10), ScrubPace::Step::round_over);
        now_ += ScrubPace::period / 5;
    }
    EXPECT_GE(rounds, 9);
    EXPECT_LE(rounds, 11);
}

TEST_F(DiskScrubRateLimitTest, a_scrub_pass_that_outlasts_the_interval_is_followed_promptly_by_the_next) {
    EXPECT_EQ(look(microseconds(10), ScrubPace::Step::round_over), 1);
    now_ += 5 * ScrubPace::round_every;
    EXPECT_EQ(look(microseconds(10), ScrubPace::Step::round_over), 1);
    now_ += ScrubPace::period;
    EXPECT_GT(look(microseconds(10)), 1);
}

TEST_F(DiskScrubRateLimitTest, a_failed_step_is_retried_later) {
    EXPECT_EQ(look(microseconds(10), ScrubPace::Step::failed), 1);
    now_ += ScrubPace::period;
    EXPECT_EQ(look(microseconds(10)), 0);
    now_ += ScrubPace::round_every;
    EXPECT_GT(look(microseconds(10)), 0);
}

}  // namespace
}  // namespace loyal::replica
