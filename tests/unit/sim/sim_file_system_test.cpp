// The simulated file system must lose what a real one may lose, and the production log must survive that.
#include "sim/devices/sim_file_system.h"

#include <gtest/gtest.h>

#include <set>

#include "kvstore/log/file_log_records.h"

namespace loyal::sim {
namespace {

using kvstore::FileSystem;

constexpr std::size_t test_page_bytes = 4'096;

// Creates a durable file of one page of ones.
std::unique_ptr<FileSystem::File> file_of_ones(SimFileSystem& system, const char* name = "a") {
    auto file = std::move(system.open(name, FileSystem::Access::create).value().file);
    EXPECT_EQ(file->write(0, Bytes(test_page_bytes, 1)), 4'096);
    EXPECT_EQ(file->sync_all(), 0);
    EXPECT_TRUE(system.sync_directory(""));
    return file;
}

// Returns the first byte of each sector of the file's first page, as digits.
std::string sectors_in(SimFileSystem& system) {
    Bytes page(test_page_bytes);
    EXPECT_EQ(system.open("a", FileSystem::Access::read).value().file->read(0, page), 4'096);
    std::string digits;
    for (std::size_t at = 0; at < page.size(); at += kvstore::sector_bytes) {
        digits += std::to_string(page[at]);
    }
    return digits;
}

TEST(SimFileSystemTest, a_power_loss_tears_and_reorders_unsynced_writes) {
    std::set<std::string> seen;
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        SimFileSystem system{Random(seed)};
        const auto file = file_of_ones(system);
        ASSERT_EQ(file->write(0, Bytes(test_page_bytes, 2)), 4'096);
        ASSERT_EQ(file->write(0, Bytes(test_page_bytes, 3)), 4'096);
        system.crash(false);
        ASSERT_EQ(sectors_in(system), "33333333") << "the cache outlives the process";
        system.crash(true);
        seen.insert(sectors_in(system));
    }
    EXPECT_TRUE(seen.contains("11111111"));
    EXPECT_TRUE(seen.contains("33333333"));
    EXPECT_TRUE(std::any_of(seen.begin(), seen.end(),
                            [](const std::string& one) { return one.find("123") != std::string::npos; }));
}

TEST(SimFileSystemTest, data_of_a_failed_fsync_can_be_lost_in_a_crash_even_if_a_second_fsync_succeeds) {
    std::set<std::string> seen;
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        SimFileSystem system{Random(seed)};
        const auto file = file_of_ones(system);
        ASSERT_EQ(file->write(0, Bytes(test_page_bytes, 2)), 4'096);
        system.fail_syncs(true);
        ASSERT_EQ(file->sync_data(), EIO);
        system.fail_syncs(false);
        ASSERT_EQ(file->sync_data(), 0);
        ASSERT_EQ(sectors_in(system), "22222222");
        system.crash(true);
        seen.insert(sectors_in(system));
    }
    EXPECT_TRUE(seen.contains("11111111"));
    EXPECT_TRUE(seen.contains("22222222"));
}

TEST(SimFileSystemTest, a_power_loss_keeps_any_subset_of_the_unsynced_directory_operations) {
    using Names = std::vector<std::string>;
    std::set<Names> seen;
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        SimFileSystem system{Random(seed)};
        file_of_ones(system, "a");
        file_of_ones(system, "b");
        ASSERT_TRUE(system.remove("a").value());
        ASSERT_EQ(system.rename("b", "c"), 0);
        system.crash(true);
        seen.insert(system.list("").value());
    }
    EXPECT_EQ(seen, (std::set<Names>{{"a", "b"}, {"a", "c"}, {"b"}, {"c"}}));
}

TEST(SimFileSystemTest, log_files_and_the_state_store_consume_the_same_free_disk_space) {
    FreeBytes free_bytes;
    SimFileSystem system(Random(1), [&] { return free_bytes(); });
    SimStore store(1, Random(1), [&] { return free_bytes(); });
    free_bytes = [&] { return 2 * 4'096 - static_cast<std::int64_t>(system.used_bytes() + store.used_bytes()); };
    const auto put = [&store] {
        const auto txn = store.begin_write().value();
        EXPECT_TRUE(txn->put(0, view_of("k"), view_of("v")));
        return txn->commit(kvstore::Durability::synced);
    };
    const auto file = file_of_ones(system);
    EXPECT_EQ(file->write(0, Bytes(3 * test_page_bytes, 2)), 2 * 4'096);
    EXPECT_EQ(put().error().code, Errc::disk_full);
    ASSERT_EQ(file->clear(0, test_page_bytes), 0);
    EXPECT_TRUE(put());
    EXPECT_EQ(file->write(0, Bytes(test_page_bytes, 2)), -ENOSPC);
}

// Appends, truncates and erases until a crash, again and again, with far more crashes per append than a run has.
class CrashingLog {
 public:
    explicit CrashingLog(std::uint64_t seed) : random_(seed), system_(Random(seed, 1)) {}

    void live_and_crash() {
        system_.kill_within(40);
        if (const auto log = kvstore::FileLogRecords::open(
                "log", {.file_bytes = 32'768, .growth_bytes = 16'384, .system = &system_})) {
            check(**log);
            system_.fail_syncs(random_.one_in(8));
            while (append(**log) && erase_some(**log) && (*log)->prepare()) {
            }
            system_.fail_syncs(false);
        }
        is_erasing_ = false;
        system_.crash(random_.one_in(2));
    }
    [[nodiscard]] std::uint64_t appends() const { return last_; }

 private:
    static Bytes record(std::uint64_t number) {
        Bytes bytes(number % 7 == 0 ? 40'000 : number * 997 % 5'000 + 1, static_cast<std::uint8_t>(number | 1U));
        return bytes;
    }
    static std::uint64_t first_after(std::uint64_t last) { return std::max<std::uint64_t>(last - last % 8, 5) - 4; }

    void check(const kvstore::LogRecords& log) {
        const auto view = log.look().value();
        const auto found = view->voting_state().value();
        ASSERT_EQ(found.doubt, "");
        ASSERT_TRUE(found.complete);
        const std::uint64_t last = found.state ? found.state->sequence : 0;
        ASSERT_TRUE(last == last_ || last == last_ + 1) << last << " after " << last_;
        last_ = last;
        for (std::uint64_t number = first_after(last); number <= last; ++number) {
            const auto stored = view->read(number).value();
            ASSERT_TRUE(stored && std::ranges::equal(*stored, record(number))) << "record " << number;
        }
    }
    bool append(kvstore::LogRecords& log) {
        kvstore::LogRecords::Group group;
        group.state.sequence = last_ + 1;
        group.state.first = first_after(last_ + 1);
        group.records.emplace(last_ + 1, record(last_ + 1));
        const bool done = log.write([&](const auto&) { return group; }).has_value();
        last_ += done ? 1 : 0;
        return done;
    }
    bool erase_some(kvstore::LogRecords& log) {
        if (!is_erasing_ && !random_.one_in(8)) {
            return true;
        }
        const auto has_more = log.clear_deleted(!is_erasing_);
        is_erasing_ = has_more.value_or(false);
        return has_more.has_value();
    }

    Random random_;
    SimFileSystem system_;
    std::uint64_t last_ = 0;
    bool is_erasing_ = false;
};

TEST(SimFileSystemTest, the_log_keeps_every_append_through_a_crash_at_any_call) {
    for (std::uint64_t seed = 0; seed < 50 && !HasFailure(); ++seed) {
        CrashingLog log(seed);
        for (int life = 0; life < 40 && !HasFailure(); ++life) {
            SCOPED_TRACE(testing::Message() << "seed " << seed << ", life " << life);
            log.live_and_crash();
        }
        EXPECT_GE(log.appends(), 40U);
    }
}

}  // namespace
}  // namespace loyal::sim
