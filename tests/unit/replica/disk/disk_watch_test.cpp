// When writes are refused for want of room, when they are accepted again, and what is said.
#include "replica/state/disk_watch.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace loyal::replica {
namespace {

constexpr std::uint64_t gib = std::uint64_t{1} << 30, mib = std::uint64_t{1} << 20;

DiskUse plenty() {
    DiskUse use;
    use.free_bytes = 100 * gib;
    use.total_bytes = 200 * gib;
    return use;
}

bool raised(const DiskWatch& watch, std::string_view name) {
    for (const DiskWatch::Alarm& alarm : watch.alarms()) {
        if (alarm.name == name) {
            return alarm.raised;
        }
    }
    ADD_FAILURE() << name;
    return false;
}

TEST(DiskSpaceMonitorTest, all_writes_are_accepted_while_there_is_disk_space) {
    DiskWatch watch({8 * gib, 16 * gib});
    watch.look(plenty());
    EXPECT_FALSE(watch.refuses_writes());
}

TEST(DiskSpaceMonitorTest, exceeding_the_log_quota_blocks_writes_until_an_eighth_of_the_quota_is_free) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.log_bytes = 8 * gib;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes()) << "the quota itself may be used";
    use.log_bytes = 8 * gib + 1;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_TRUE(raised(watch, "log_quota"));
    EXPECT_FALSE(raised(watch, "state_quota"));
    EXPECT_FALSE(raised(watch, "disk_full"));
    use.log_bytes = 7 * gib + 1;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes()) << "not to and fro at the quota";
    use.log_bytes = 7 * gib;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
    EXPECT_FALSE(raised(watch, "log_quota"));
}

TEST(DiskSpaceMonitorTest, exceeding_the_kv_state_quota_blocks_writes_until_an_eighth_of_the_quota_is_free) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.kv_bytes = 17 * gib;
    use.kv_largest_bytes = 16 * gib;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes()) << "one generation beside another, while the state is built anew";
    use.kv_largest_bytes = 16 * gib + 1;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_TRUE(raised(watch, "state_quota"));
    use.kv_largest_bytes = 14 * gib;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
}

TEST(DiskSpaceMonitorTest, writes_are_refused_when_free_space_falls_below_the_reserve) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.free_bytes = limits::disk_reserve_bytes - 1;
    watch.look(use);
    EXPECT_TRUE(raised(watch, "disk_full"));
    EXPECT_TRUE(watch.refuses_writes());
    use.free_bytes = limits::disk_reserve_bytes;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    use.free_bytes = limits::disk_reserve_bytes / 8 * 9;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
}

TEST(DiskSpaceMonitorTest, a_small_disk_reserves_an_eighth_of_its_size) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.total_bytes = 80 * mib;
    use.free_bytes = 11 * mib;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
    use.free_bytes = 10 * mib - 1;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
}

TEST(DiskSpaceMonitorTest, deletes_are_refused_when_less_than_an_eighth_of_the_reserved_disk_space_is_free) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.free_bytes = limits::disk_reserve_bytes / 8;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_TRUE(watch.should_save_disk_space());
    EXPECT_FALSE(watch.refuses_deletes());
    use.free_bytes -= 1;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_deletes());
    use.free_bytes = limits::disk_reserve_bytes / 4;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_deletes());
}

TEST(DiskSpaceMonitorTest, the_preallocated_reserve_counts_as_free_space) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.free_bytes = 0;
    use.held_bytes = limits::disk_reserve_bytes / 4 * 3;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_FALSE(watch.refuses_deletes());
    use.held_bytes = 0;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_deletes());
}

TEST(DiskSpaceMonitorTest, failing_writes_raise_the_disk_full_alarm_even_if_the_file_system_reports_free_space) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.finds_none = true;
    watch.look(use);
    EXPECT_TRUE(raised(watch, "disk_full"));
    EXPECT_NE(watch.alarms()[0].text.find("quota"), std::string_view::npos);
    EXPECT_TRUE(watch.refuses_deletes()) << "nothing that is decided here is written";
    use.finds_none = false;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
    EXPECT_FALSE(watch.refuses_deletes());
}

TEST(DiskSpaceMonitorTest, writes_resume_only_when_both_log_and_state_are_below_their_quotas) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.log_bytes = 9 * gib;
    use.kv_largest_bytes = 17 * gib;
    watch.look(use);
    use.log_bytes = 0;
    watch.look(use);
    EXPECT_FALSE(raised(watch, "log_quota"));
    EXPECT_TRUE(raised(watch, "state_quota"));
    EXPECT_TRUE(watch.refuses_writes());
    use.kv_largest_bytes = 0;
    watch.look(use);
    EXPECT_FALSE(watch.refuses_writes());
}

TEST(DiskSpaceMonitorTest, deletes_are_accepted_on_a_full_disk_while_blocks_can_still_execute_in_memory) {
    DiskWatch watch({8 * gib, 16 * gib});
    DiskUse use = plenty();
    use.finds_none = use.executes_on = true;
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_FALSE(watch.refuses_deletes());
}

}  // namespace
}  // namespace loyal::replica
