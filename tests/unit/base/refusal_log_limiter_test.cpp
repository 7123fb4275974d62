#include "base/refusal_log_limiter.h"

#include <gtest/gtest.h>

namespace loyal {
namespace {

TEST(RefusalLogLimiter, a_connection_refusal_is_logged_once_per_peer_and_reason_until_the_peer_recovers) {
    RefusalLogLimiter news;
    const RefusalLogLimiter::Clock::time_point now{};
    EXPECT_TRUE(news.is_new("a", "wrong cluster", now));
    EXPECT_FALSE(news.is_new("a", "wrong cluster", now));
    EXPECT_TRUE(news.is_new("a", "wrong epoch", now));
    EXPECT_TRUE(news.is_new("b", "wrong cluster", now));
    news.well("a");
    EXPECT_TRUE(news.is_new("a", "wrong cluster", now));
    EXPECT_FALSE(news.is_new("b", "wrong cluster", now));
}

TEST(RefusalLogLimiter, many_unknown_peers_cannot_fill_the_log) {
    RefusalLogLimiter news;
    const RefusalLogLimiter::Clock::time_point begun{};
    std::size_t lines = 0;
    for (std::size_t i = 0; i < 10 * RefusalLogLimiter::lines_max; ++i) {
        lines += news.is_new("stranger " + std::to_string(i), "unknown key", begun) ? 1U : 0U;
    }
    EXPECT_EQ(lines, RefusalLogLimiter::lines_max);
    EXPECT_TRUE(news.is_new("a", "wrong cluster", begun + RefusalLogLimiter::period)) << "and not for ever";
}

}  // namespace
}  // namespace loyal
