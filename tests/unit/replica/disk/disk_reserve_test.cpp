// The blocks that a replica holds for the way out of a full disk.
#include "replica/disk/disk_reserve.h"

#include <gtest/gtest.h>
#include <sys/mount.h>
#include <unistd.h>

#include <fstream>

#include "replica/state/disk_watch.h"
#include "tests/unit/base/temporary_directory.h"

namespace loyal::replica {
namespace {

using Share = DiskReserve::Share;

constexpr std::uint64_t disk_bytes = 64U << 20U;
constexpr std::uint64_t reserve_wanted = disk_bytes / 8;

// A tmpfs that ends with the test.
class DiskReserveTest : public ::testing::Test {
 protected:
    void SetUp() override {
        if (::geteuid() != 0 || ::mount("tmpfs", directory_.path().c_str(), "tmpfs", 0, "size=64m") != 0) {
            GTEST_SKIP() << "needs root and the right to mount a tmpfs";
        }
        mounted_ = true;
    }
    void TearDown() override {
        if (mounted_) {
            ::umount2(directory_.path().c_str(), MNT_DETACH);
        }
    }
    [[nodiscard]] const std::filesystem::path& disk() const { return directory_.path(); }
    [[nodiscard]] std::uint64_t room() const { return free_bytes(disk()); }
    void write_until_full() const {
        std::ofstream out(disk() / "others");
        const std::string page(4096, 'b');
        while (out.write(page.data(), static_cast<std::streamsize>(page.size())).flush()) {
        }
    }

 private:
    test::TemporaryDirectory directory_;
    bool mounted_ = false;
};

TEST_F(DiskReserveTest, reserved_disk_space_can_be_released_in_parts_after_other_files_fill_the_disk) {
    DiskReserve reserve(disk());
    EXPECT_EQ(reserve.bytes(), 0U);
    EXPECT_FALSE(reserve.give_up_a_part());
    reserve.fill(Share::whole);
    const std::uint64_t whole = reserve.bytes();
    EXPECT_EQ(whole, reserve_wanted / 4 * 3);
    EXPECT_LE(room(), disk_bytes - whole);
    write_until_full();
    EXPECT_EQ(room(), 0U);
    reserve.fill(Share::whole);
    EXPECT_EQ(reserve.bytes(), whole);
    std::uint64_t parts = 0;
    for (; reserve.give_up_a_part(); ++parts) {
        EXPECT_EQ(room(), whole - reserve.bytes());
    }
    EXPECT_EQ(parts, 8U);
    EXPECT_EQ(room(), whole);
}

TEST_F(DiskReserveTest, less_space_is_reserved_on_a_nearly_full_disk_so_that_writes_still_fit) {
    DiskReserve reserve(disk());
    std::filesystem::resize_file(disk() / "reserve", 0);
    {
        std::ofstream out(disk() / "others");
        const std::string most(disk_bytes - reserve_wanted / 8 * 10, 'b');
        out << most;
    }
    reserve.fill(Share::whole);
    EXPECT_GE(room(), reserve_wanted);
    EXPECT_LT(reserve.bytes(), reserve_wanted / 2);
}

TEST_F(DiskReserveTest, reserved_space_survives_a_restart_and_is_partly_released_to_start_on_a_full_disk) {
    DiskReserve(disk()).fill(Share::whole);
    write_until_full();
    DiskReserve again(disk());
    EXPECT_EQ(again.bytes(), reserve_wanted / 4 * 3);
    again.free_space_for_startup();
    EXPECT_GT(room(), 0U);
    EXPECT_GT(again.bytes(), reserve_wanted / 2);
}

// Another program may take all that is left at once.
TEST_F(DiskReserveTest, the_minimum_reserve_allows_deletes_on_a_full_disk) {
    DiskReserve reserve(disk());
    reserve.fill(Share::always);
    EXPECT_EQ(reserve.bytes(), reserve_wanted / 16 * 3);
    write_until_full();
    DiskWatch watch({disk_bytes, disk_bytes});
    DiskUse use;
    use.free_bytes = room();
    use.held_bytes = reserve.bytes();
    use.total_bytes = total_bytes(disk());
    watch.look(use);
    EXPECT_TRUE(watch.refuses_writes());
    EXPECT_FALSE(watch.refuses_deletes());
}

// As `cp --sparse=always` and `rsync -S` leave it.
TEST(DiskReserveSparseFile, a_sparse_file_counts_as_no_reserved_space) {
    const test::TemporaryDirectory directory;
    const auto file = directory.path() / "reserve";
    std::ofstream(file).close();
    std::filesystem::resize_file(file, 1U << 20U);
    EXPECT_EQ(DiskReserve(directory.path()).bytes(), 0U);
    EXPECT_EQ(std::filesystem::file_size(file), 0U);
}

}  // namespace
}  // namespace loyal::replica
