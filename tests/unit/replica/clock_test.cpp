#include "replica/clock.h"

#include "replica/clock_steps.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "replica/workers/clock_record.h"

namespace loyal::replica {
namespace {

constexpr std::int64_t a_second = 1'000'000;
constexpr std::int64_t hour = 3'600 * a_second;

struct Fake {
    std::int64_t boot = 5 * a_second;
    std::int64_t wall = 1'700'000'000 * a_second;
    void pass(std::int64_t us) {
        boot += us;
        wall += us;
    }
    ClockSource source(std::string run = "") {
        return {[this] { return boot; }, [this] { return wall; }, std::move(run)};
    }
};

TEST(SlewedClockTest, starts_at_the_wall_clock_and_follows_it) {
    Fake fake;
    SlewedClock clock(fake.source());
    EXPECT_EQ(clock.now_ms(), 1'700'000'000'000U);
    fake.pass(10 * a_second);
    EXPECT_EQ(clock.now_ms(), 1'700'000'010'000U);
}

TEST(SlewedClockTest, slows_down_by_2_percent_instead_of_jumping_when_the_wall_clock_is_set_back_an_hour) {
    Fake fake;
    SlewedClock clock(fake.source());
    const std::uint64_t before = clock.now_ms();
    fake.wall -= hour;
    fake.pass(a_second);
    EXPECT_EQ(clock.now_ms() - before, 980U) << "a second less the slew of 20 ms";
    EXPECT_LT(clock.behind_wall_us(), -3'590 * a_second);
}

TEST(SlewedClockTest, speeds_up_by_2_percent_instead_of_jumping_when_the_wall_clock_is_set_forward_an_hour) {
    Fake fake;
    SlewedClock clock(fake.source());
    const std::uint64_t before = clock.now_ms();
    fake.wall += hour;
    fake.pass(a_second);
    EXPECT_EQ(clock.now_ms() - before, 1'020U);
}

TEST(SlewedClockTest, converges_to_the_wall_clock_after_a_small_step) {
    Fake fake;
    SlewedClock clock(fake.source());
    fake.wall += 100'000;
    for (int i = 0; i < 10; ++i) {
        fake.pass(a_second);
        (void)clock.now_ms();
    }
    EXPECT_EQ(static_cast<std::int64_t>(clock.now_ms()), fake.wall / 1'000);
}

RC_GTEST_PROP(SlewedClockProperty, never_goes_backward_and_keeps_a_bounded_rate,
              (std::vector<std::pair<std::uint16_t, std::int32_t>> steps)) {
    Fake fake;
    SlewedClock clock(fake.source());
    std::uint64_t last = clock.now_ms();
    for (const auto& [elapsed_ms, wall_step_ms] : steps) {
        fake.wall += static_cast<std::int64_t>(wall_step_ms) * 1'000;
        fake.pass(static_cast<std::int64_t>(elapsed_ms) * 1'000);
        const std::uint64_t now = clock.now_ms();
        RC_ASSERT(now >= last);
        RC_ASSERT(now - last <= static_cast<std::uint64_t>(elapsed_ms) * 51 / 50 + 1);
        last = now;
    }
}

// ---- From one process to the next

// Started ten minutes behind, then the time service stepped the wall clock, before or after the process ended.
TEST(SlewedClockTest, a_restarted_process_continues_from_the_saved_time) {
    for (const bool stepped_while_down : {false, true}) {
        Fake fake;
        SlewedClock before(fake.source("run 1"));
        fake.wall += stepped_while_down ? 0 : hour / 6;
        fake.pass(a_second);
        const auto then = static_cast<std::int64_t>(before.now_us());
        const ClockRecord record = before.record();
        fake.wall += stepped_while_down ? hour / 6 : 0;
        fake.pass(10 * a_second);
        EXPECT_EQ(SlewedClock(fake.source("run 1"), record).now_us(),
                  static_cast<std::uint64_t>(then + 10 * a_second * 51 / 50));
        EXPECT_EQ(SlewedClock(fake.source("run 1")).now_us(), static_cast<std::uint64_t>(fake.wall))
            << "nothing is known";
    }
}

// What CLOCK_BOOTTIME counted says nothing then.
TEST(SlewedClockTest, a_reboot_preserves_the_offset_from_the_wall_clock) {
    Fake fake;
    SlewedClock before(fake.source("run 1"));
    fake.wall += hour;
    fake.pass(a_second);
    (void)before.now_us();
    const ClockRecord record = before.record();
    fake.pass(50 * a_second);
    fake.boot = 3 * a_second;
    const std::int64_t behind = record.wall_us - record.time_us - a_second;
    EXPECT_EQ(SlewedClock(fake.source("run 2"), record).now_us(), static_cast<std::uint64_t>(fake.wall - behind));
}

TEST(SlewedClockTest, the_saved_clock_state_becomes_outdated_by_slewing_but_not_by_elapsed_time) {
    Fake fake;
    SlewedClock clock(fake.source("run 1"));
    const ClockRecord record = clock.record();
    fake.pass(hour);
    (void)clock.now_us();
    EXPECT_FALSE(clock.has_left(record));
    fake.wall += a_second;
    fake.pass(10'000);
    (void)clock.now_us();
    EXPECT_TRUE(clock.has_left(record));
    EXPECT_FALSE(clock.has_left(clock.record()));
}

TEST(ClockStateDecodingTest, a_corrupt_clock_state_file_is_ignored) {
    const std::filesystem::path data =
        std::filesystem::temp_directory_path() / ("loyal-clock-" + std::to_string(::getpid()));
    std::filesystem::create_directories(data);
    EXPECT_FALSE(read_clock_record(data));
    for (const ClockRecord& record : {ClockRecord{"", 4, 5, 6}, ClockRecord{"run-1", 1, -2, 3}}) {
        ASSERT_TRUE(write_clock_record(data, record));
        EXPECT_EQ(read_clock_record(data), record);
    }
    {
        std::fstream file(data / "clock");
        file.seekp(2);
        file.put('9');
    }
    EXPECT_FALSE(read_clock_record(data));
    std::filesystem::remove_all(data);
}

TEST(ClockStateFileTest, the_latest_clock_state_is_saved_to_disk_and_a_failed_write_is_retried) {
    const std::filesystem::path data =
        std::filesystem::temp_directory_path() / ("loyal-clock-file-" + std::to_string(::getpid()));
    const ClockRecord record{"run", 1, 2, 3}, later{"run", 4, 5, 6};
    ClockRecordFile file(data);
    file.keep(record);
    file.write();
    EXPECT_FALSE(read_clock_record(data)) << "there is no such folder";
    std::filesystem::create_directory(data);
    EXPECT_FALSE(read_clock_record(data)) << "nobody but write() touches the disk";
    file.write();
    EXPECT_EQ(read_clock_record(data), record);
    file.keep(record);
    file.keep(later);
    file.write();
    EXPECT_EQ(read_clock_record(data), later);
    std::filesystem::remove_all(data);
}

// ---- What operators are told

TEST(ClusterTimeEstimate, the_cluster_time_estimate_ignores_the_local_clock_if_it_disagrees_with_the_majority) {
    ClockRecord clock;
    clock.wall_us = 5 * hour;
    clock.time_us = 6 * hour;
    const std::uint64_t now_ms = 5 * hour / 1'000;
    EXPECT_EQ(time_ahead_us(now_ms, clock, false), hour) << "the others' clocks are like it";
    EXPECT_EQ(time_ahead_us(now_ms, clock, true), 0);
    EXPECT_EQ(time_ahead_us(now_ms + 60'000, clock, true), 60 * a_second);
    EXPECT_EQ(time_ahead_us(0, {}, false), 0);
}

// ---- Steps of the wall clock

struct StepWatch {
    Fake fake;
    SlewedClock clock{fake.source()};
    ClockSteps steps;
    std::optional<std::int64_t> look() {
        (void)clock.now_us();
        return steps.observe(clock.behind_wall_us(), static_cast<std::uint64_t>(fake.boot));
    }
    std::optional<std::int64_t> pass(std::int64_t us) {
        fake.pass(us);
        return look();
    }
};

TEST(WallClockJumpDetectorTest, a_wall_clock_jump_is_reported_once_with_its_size) {
    for (const std::int64_t step : {-hour, 10 * a_second, -200'000L}) {
        StepWatch watch;
        for (int i = 0; i < 100; ++i) {
            EXPECT_FALSE(watch.pass(10'000));
        }
        watch.fake.wall += step;
        EXPECT_FALSE(watch.pass(10'000)) << "seen once, it may have been a pause between two readings";
        const auto found = watch.pass(10'000);
        ASSERT_TRUE(found);
        EXPECT_NEAR(static_cast<double>(*found), static_cast<double>(step), 1'000);
        for (int i = 0; i < 30'000; ++i) {
            EXPECT_FALSE(watch.pass(10'000)) << "what SlewedClock makes up for is no further step";
        }
        EXPECT_EQ(watch.steps.count(), 1U);
    }
}

TEST(WallClockJumpDetectorTest, a_long_sleep_or_process_pause_is_not_reported_as_a_wall_clock_jump) {
    StepWatch watch;
    EXPECT_FALSE(watch.pass(10'000));
    EXPECT_FALSE(watch.pass(hour));
    EXPECT_FALSE(watch.pass(10'000));
    // The process slept after it had read one clock and before it read the other.
    EXPECT_FALSE(
        watch.steps.observe(watch.clock.behind_wall_us() + 3 * a_second, static_cast<std::uint64_t>(watch.fake.boot)));
    EXPECT_FALSE(watch.pass(10'000));
    EXPECT_FALSE(watch.pass(10'000));
    EXPECT_EQ(watch.steps.count(), 0U);
}

TEST(SlewedClockTest, an_explicit_step_sets_the_clock_forward_or_backward_to_the_wall_clock) {
    Fake fake;
    SlewedClock clock(fake.source());
    fake.wall += hour;
    EXPECT_EQ(clock.step(), hour);
    EXPECT_EQ(clock.behind_wall_us(), 0);
    const std::uint64_t stepped_us = clock.now_us();
    EXPECT_EQ(stepped_us, static_cast<std::uint64_t>(fake.wall));
    fake.wall -= hour;
    EXPECT_EQ(clock.step(), -hour);
    EXPECT_EQ(clock.now_us(), static_cast<std::uint64_t>(fake.wall));
}

TEST(SlewedClockTest, returns_a_plausible_monotonic_time_from_the_real_system_clocks) {
    SlewedClock clock(machine_clocks());
    const std::uint64_t first = clock.now_ms();
    EXPECT_GT(first, 1'600'000'000'000U);
    EXPECT_LE(first, clock.now_ms());
}

}  // namespace
}  // namespace loyal::replica
