#include "base/sync/condition_variable.h"

#include <gtest/gtest.h>

#include <thread>

namespace loyal {
namespace {

using Clock = ConditionVariable::Clock;

constexpr auto never = [] { return false; };

TEST(ConditionVariableTest, a_wait_times_out_only_after_its_deadline) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    for (const Clock::time_point deadline : {Clock::time_point::min(), Clock::now() + std::chrono::milliseconds(5)}) {
        EXPECT_FALSE(ConditionVariable().wait_until(lock, deadline, never));
        EXPECT_GE(Clock::now(), deadline);
    }
    const Clock::time_point deadline = Clock::now() + std::chrono::milliseconds(5);
    EXPECT_FALSE(StoppableConditionVariable().wait_until(lock, {}, deadline, never));
    EXPECT_GE(Clock::now(), deadline);
}

// A lost wakeup makes this test hang.
TEST(ConditionVariableTest, a_notification_or_a_stop_ends_a_wait_even_if_its_sender_holds_the_mutex) {
    for (int round = 0; round < 200; ++round) {
        const bool stops = round % 2 == 0;
        std::mutex mutex;
        StoppableConditionVariable changed;
        std::stop_source source;
        bool is_ready = false;
        std::jthread sender;
        std::unique_lock lock(mutex);
        sender = std::jthread([&] {
            const std::lock_guard held(mutex);
            if (stops) {
                source.request_stop();
            } else {
                is_ready = true;
                changed.notify_one();
            }
        });
        EXPECT_EQ(changed.wait_until(lock, source.get_token(), Clock::time_point::max(), [&] { return is_ready; }),
                  !stops);
    }
}

}  // namespace
}  // namespace loyal
