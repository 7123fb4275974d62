// What a store says and keeps when its disk fails: a program of its own, because it stands in for system calls.
#undef _FORTIFY_SOURCE  // would define pread here already
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <set>
#include <thread>

#include "kvstore/log/file_log_records.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/store/store_check.h"
#include "tests/unit/kvstore/support.h"

namespace {

constexpr std::size_t meta_page_bytes_max = 200;  // of the part that LMDB writes

std::atomic<int> meta_write_fails{0};  // with this errno, once
std::atomic<off_t> unreadable{-1};     // the page of 4096 bytes at this place, in every file
std::set<std::pair<dev_t, ino_t>>* synced_directories = nullptr;
bool has_links = true;

}  // namespace

extern "C" ssize_t pread(int file, void* bytes, size_t size, off_t at) {
    const off_t bad = unreadable;
    if (bad >= 0 && at < bad + 4096 && at + static_cast<off_t>(size) > bad) {
        errno = EIO;
        return -1;
    }
    return ::syscall(SYS_pread64, file, bytes, size, at);
}

extern "C" int fsync(int file) {
    struct stat status{};
    if (synced_directories != nullptr && ::fstat(file, &status) == 0 && S_ISDIR(status.st_mode)) {
        synced_directories->emplace(status.st_dev, status.st_ino);
    }
    return static_cast<int>(::syscall(SYS_fsync, file));
}

extern "C" int symlink(const char* target, const char* name) noexcept {
    if (!has_links) {
        errno = EPERM;  // as vfat does
        return -1;
    }
    return static_cast<int>(::syscall(SYS_symlinkat, target, AT_FDCWD, name));
}

namespace loyal::kvstore {
namespace {

using test::must;
using test::TemporaryDirectory;

const std::vector<std::string> tables = {"one", "two"};

// Signals and addresses are then the sanitizer's.
#if defined(LOYAL_SANITIZED)
constexpr bool sanitized = true;
#else
constexpr bool sanitized = false;
#endif

std::unique_ptr<LmdbStore> open(const std::filesystem::path& directory, bool lazy = false) {
    return must(LmdbStore::open({directory / "env", tables, lazy}));
}
Result<void> put(Store& store, std::string_view key, std::size_t bytes) {
    auto txn = TRY(store.begin_write());
    TRY(txn->put(0, view_of(key), Bytes(bytes, 'v')));
    return txn->commit(Durability::synced);
}
std::optional<std::size_t> size_of(Store& store, std::string_view key) {
    const auto txn = must(store.begin_read());
    const auto found = must(txn->get(0, view_of(key)));
    return found ? std::optional(found->size()) : std::nullopt;
}
std::uint64_t allocated(const std::filesystem::path& file) {
    struct stat status{};
    ::stat(file.c_str(), &status);
    return static_cast<std::uint64_t>(status.st_blocks) * 512;
}

// A tmpfs that ends with the test.
class SmallDisk {
 public:
    SmallDisk() {
        mounted_ = ::geteuid() == 0 && ::mount("tmpfs", directory_.path().c_str(), "tmpfs", 0, "size=4m") == 0;
    }
    SmallDisk(const SmallDisk&) = delete;
    SmallDisk& operator=(const SmallDisk&) = delete;
    ~SmallDisk() {
        if (mounted_) {
            ::umount2(directory_.path().c_str(), MNT_DETACH);
        }
    }
    [[nodiscard]] bool mounted() const { return mounted_; }
    [[nodiscard]] const std::filesystem::path& path() const { return directory_.path(); }
    void fill() const {
        const int file = ::open((path() / "ballast").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
        const Bytes page(4096, 'b');
        while (::write(file, page.data(), page.size()) > 0) {
        }
        ::close(file);
    }

 private:
    TemporaryDirectory directory_;
    bool mounted_ = false;
};

int fail_with_eio(int) {
    sync_instead = nullptr;
    errno = EIO;
    return -1;
}
// LMDB writes a meta page by itself, with a single small pwrite.
ssize_t write_but_meta_pages(int file, const void* bytes, size_t size, off_t at) {
    if (size < meta_page_bytes_max) {
        if (const int error = meta_write_fails.exchange(0); error != 0) {
            errno = error;
            return -1;
        }
    }
    return ::syscall(SYS_pwrite64, file, bytes, size, at);
}
int fail_with_enospc(int) {
    sync_instead = nullptr;
    errno = ENOSPC;
    return -1;
}

// Whoever hears "disk full" waits for room and tries again: after a failed sync that would call a lost write written.
TEST(StoreDiskFailure, a_failed_sync_is_never_reported_as_a_full_disk) {
    const SmallDisk disk;
    if (!disk.mounted()) {
        GTEST_SKIP() << "needs root and the right to mount a tmpfs";
    }
    for (const Sync failing : {fail_with_enospc, fail_with_eio}) {
        const auto store = open(disk.path());
        must(put(*store, "k", 100));
        sync_instead = failing;
        const auto written = put(*store, "k", 100);
        ASSERT_FALSE(written);
        EXPECT_EQ(written.error().code, Errc::io) << written.error().message;
    }
    const auto store = open(disk.path());
    must(put(*store, "k", 100));
    disk.fill();
    // Without a sync that fails it is what it is.
    const auto large = put(*store, "large", std::filesystem::space(disk.path()).capacity);
    ASSERT_FALSE(large);
    EXPECT_EQ(large.error().code, Errc::disk_full) << large.error().message;
    sync_instead = fail_with_eio;
    const auto written = put(*store, "k", 100);
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::io) << written.error().message;
}

TEST(StoreDiskFailure, no_sync_or_commit_succeeds_after_a_sync_has_failed) {
    for (const bool fails_in_commit : {false, true}) {
        const TemporaryDirectory directory;
        const auto store = open(directory.path(), true);
        must(put(*store, "k", 100));
        sync_instead = fail_with_eio;  // It fails only once.
        ASSERT_FALSE(fails_in_commit ? put(*store, "k", 100) : store->sync());
        EXPECT_FALSE(store->sync());
        EXPECT_FALSE(put(*store, "later", 100));
        EXPECT_EQ(size_of(*store, "later"), std::nullopt);
    }
}

// LMDB calls it an input/output error, and by then others may have freed some room.
TEST(StoreDiskFailure, a_short_write_is_reported_as_a_full_disk) {
    const TemporaryDirectory directory;
    const auto store = open(directory.path(), true);
    must(put(*store, "k", 100));
    rlimit unlimited{};
    ::getrlimit(RLIMIT_FSIZE, &unlimited);
    rlimit limit = unlimited;
    limit.rlim_cur = std::filesystem::file_size(directory.path() / "env" / "data.mdb") + (1U << 20U);
    const auto before = std::signal(SIGXFSZ, SIG_IGN);
    ::setrlimit(RLIMIT_FSIZE, &limit);
    const auto cut = put(*store, "large", 3U << 20U);
    ::setrlimit(RLIMIT_FSIZE, &unlimited);
    std::signal(SIGXFSZ, before);
    ASSERT_FALSE(cut);
    EXPECT_EQ(cut.error().code, Errc::disk_full) << cut.error().message;
    EXPECT_EQ(size_of(*store, "large"), std::nullopt);
    must(put(*store, "large", 3U << 20U));
    EXPECT_EQ(size_of(*store, "large"), 3U << 20U);
}

// LMDB takes the commit back and begins nothing any more; the next start finds the commit whole.
TEST(StoreDiskFailure, a_failed_meta_page_write_stops_the_store_without_corrupting_it) {
    for (const int error : {EIO, ENOSPC}) {
        for (const bool grows : {false, true}) {
            const TemporaryDirectory directory;
            {
                const auto store = open(directory.path());
                for (int i = 0; i < 20; ++i) {
                    must(put(*store, "key" + std::to_string(i), 900));
                }
                meta_write_fails = error;
                write_instead = write_but_meta_pages;
                const auto written = put(*store, "last", grows ? 100'000 : 900);
                write_instead = nullptr;
                ASSERT_FALSE(written);
                EXPECT_EQ(written.error().code, Errc::io) << written.error().message;
                EXPECT_FALSE(store->begin_write()) << "nobody knows what the disk holds";
            }
            StoreCheck check{directory.path() / "env", tables, {}};
            check.look_only = true;
            EXPECT_EQ(must(check_store(check)), std::nullopt);
            EXPECT_EQ(must(check_store(check)), std::nullopt) << "looking changes nothing";
            check.look_only = false;
            EXPECT_EQ(must(check_store(check)), std::nullopt);
            const auto store = open(directory.path());
            EXPECT_EQ(size_of(*store, "last"), grows ? 100'000U : 900U);
            EXPECT_EQ(size_of(*store, "key7"), 900U);
            must(put(*store, "after", 5'000));
            EXPECT_EQ(must(check_store(check)), std::nullopt);
        }
    }
}

TEST(StoreDiskFailure, an_unreadable_sector_is_reported_as_corruption_not_as_an_io_error) {
    const TemporaryDirectory directory;
    {
        const auto store = open(directory.path());
        must(put(*store, "k", 900));
    }
    int noticed = 0;
    for (off_t page = 0; page < 16; ++page) {
        unreadable = page * 4096;
        const auto found = check_store({directory.path() / "env", tables, {}});
        unreadable = -1;
        ASSERT_TRUE(found) << found.error().message;
        EXPECT_TRUE(*found || page > 1) << "meta page " << page;
        noticed += *found ? 1 : 0;
    }
    EXPECT_GT(noticed, 3);
    EXPECT_EQ(must(check_store({directory.path() / "env", tables, {}})), std::nullopt);
}

TEST(StoreDiskFailure, one_unreadable_log_sector_does_not_lose_the_voting_state) {
    const TemporaryDirectory directory;
    constexpr LogSequence groups = 6;
    {
        const auto log = must(FileLogRecords::open(directory.path() / "log"));
        for (LogSequence number = 1; number <= groups; ++number) {
            LogRecords::Group group;
            group.records.emplace(number, Bytes(9'000, 'v'));
            group.state.sequence = number;
            must(log->write([&](const LogRecords::View&) { return group; }));
        }
    }
    for (off_t page = 0; page < 5 * static_cast<off_t>(groups); ++page) {
        unreadable = page * 4096;
        const auto log = must(FileLogRecords::open(directory.path() / "log"));
        const auto view = must(log->look());
        const auto found = must(view->voting_state());
        std::size_t intact = 0;
        for (LogSequence number = 1; number <= groups; ++number) {
            const auto record = must(view->read(number));
            intact += record && std::count(record->begin(), record->end(), std::uint8_t{'v'}) == 9'000 ? 1U : 0U;
        }
        unreadable = -1;
        EXPECT_EQ(found.doubt, "") << page;
        ASSERT_TRUE(found.state) << page;
        EXPECT_EQ(found.state->sequence, groups) << page;
        EXPECT_GE(intact, groups - 1) << page;
    }
}

// As for a page that the disk cannot read: what is beyond the end of a mapped file is a SIGBUS.
class StoreUnreadableMmapPages : public testing::TestWithParam<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(BadDisk, StoreUnreadableMmapPages, testing::Values(100'000, 1'000'000));

TEST_P(StoreUnreadableMmapPages, unreadable_mapped_pages_read_as_zeros) {
    const std::size_t value_bytes = GetParam();
    const TemporaryDirectory directory;
    const auto store = open(directory.path());
    must(put(*store, "large", value_bytes));
    const auto data = directory.path() / "env" / "data.mdb";
    const std::string intact = test::read_file(data);
    const std::size_t cut = (intact.find(std::string(value_bytes, 'v')) / 4096 + 10) * 4096;
    ASSERT_LT(cut, intact.size());
    {
        const auto txn = must(store->begin_read());
        const ByteView value = *must(txn->get(0, view_of("large")));
        std::filesystem::resize_file(data, cut);
        const auto zeros = std::count(value.begin(), value.end(), std::uint8_t{0});
        const auto whole = std::count(value.begin(), value.end(), std::uint8_t{'v'});
        EXPECT_GT(zeros, 50'000);
        EXPECT_GT(whole, 30'000);
        EXPECT_EQ(static_cast<std::size_t>(zeros + whole), value_bytes);
    }
    std::fstream(data, std::ios::binary | std::ios::in | std::ios::out) << intact;
    must(put(*store, "other", 1));
    const auto txn = must(store->begin_read());
    const ByteView value = *must(txn->get(0, view_of("large")));
    EXPECT_EQ(static_cast<std::size_t>(std::count(value.begin(), value.end(), std::uint8_t{'v'})), value_bytes)
        << "the disk reads it again";
}

// Where LMDB's lists of free pages go on, as the second and later pages of a run (mdb.c: MDB_page, MDB_IDL).
std::vector<std::size_t> continued_lists(const std::string& file) {
    constexpr std::size_t page_bytes = 4096, header_bytes = 16;
    constexpr std::uint16_t overflow_page = 4;
    const auto number = [&](std::size_t at) {
        std::uint64_t value = 0;
        std::memcpy(&value, file.data() + at, sizeof value);
        return value;
    };
    std::vector<std::size_t> found;
    for (std::size_t page = 2 * page_bytes; page + 2 * page_bytes <= file.size(); page += page_bytes) {
        std::uint16_t flags = 0;
        std::memcpy(&flags, file.data() + page + 10, sizeof flags);
        const std::uint64_t count = number(page + header_bytes), first = number(page + header_bytes + 8);
        if (flags == overflow_page && count > page_bytes / 8 && count < 100'000 && first < file.size() / page_bytes) {
            found.push_back(page + page_bytes);
        }
    }
    return found;
}

// They have no seal. Zeros would say that page 0 is free, where LMDB has one of its two roots.
TEST(StoreDiskFailure, zeroed_free_lists_are_reported_as_corruption) {
    const TemporaryDirectory directory;
    const auto store = open(directory.path(), true);
    for (const bool there : {true, false}) {
        const auto txn = must(store->begin_write());
        for (int i = 0; i < 1'500; ++i) {
            const std::string key = "key" + std::to_string(i);
            must(there ? txn->put(0, view_of(key), Bytes(3'000, 'v')) : txn->erase(0, view_of(key)));
        }
        must(txn->commit(Durability::synced));
    }
    must(put(*store, "large", 20'000'000));  // longer than any run of free pages: it ends the file
    must(put(*store, "small", 1));
    const auto data = directory.path() / "env" / "data.mdb";
    const std::string intact = test::read_file(data);
    const auto lists = continued_lists(intact);
    ASSERT_FALSE(lists.empty());
    const auto write_lists = [&](const std::string& content) {
        std::fstream file(data, std::ios::binary | std::ios::in | std::ios::out);
        for (const std::size_t at : lists) {
            file.seekp(static_cast<std::streamoff>(at));
            file << content.substr(at, 4096);
        }
    };
    write_lists(std::string(intact.size(), '\0'));
    std::filesystem::resize_file(data, intact.size() - 8 * 4096);
    const auto meet_unreadable_page = [&] {
        const auto txn = must(store->begin_read());
        const ByteView value = *must(txn->get(0, view_of("large")));
        EXPECT_GT(std::count(value.begin(), value.end(), std::uint8_t{0}), 0);
    };
    meet_unreadable_page();
    (void)store->give_back_room();
    EXPECT_TRUE(test::read_file(data).starts_with(intact.substr(0, 2 * 4096))) << "the roots are no free pages";
    meet_unreadable_page();
    const auto written = put(*store, "more", 100'000);
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::corrupted) << written.error().message;
    write_lists(intact);
    meet_unreadable_page();
    must(put(*store, "more", 100'000));
    EXPECT_EQ(size_of(*store, "more"), 100'000U) << "the disk reads them again";
}

// What is there is nobody's to remove.
TEST(StoreDiskFailure, an_inaccessible_data_file_is_left_unchanged) {
    const TemporaryDirectory directory;
    const auto data = directory.path() / "env" / "data.mdb";
    std::filesystem::create_directory(directory.path() / "env");
    std::filesystem::create_symlink("data.mdb", data);
    EXPECT_FALSE(LmdbStore::open({directory.path() / "env", tables, false}));
    EXPECT_TRUE(std::filesystem::is_symlink(data));
}

TEST(StoreDiskFailure, a_store_opens_where_there_are_no_symbolic_links) {
    const TemporaryDirectory directory;
    has_links = false;
    const auto store = LmdbStore::open({directory.path() / "env", tables, false});
    has_links = true;
    ASSERT_TRUE(store) << store.error().message;
    must(put(**store, "k", 900));
    EXPECT_EQ(size_of(**store, "k"), 900U);
}

TEST(StoreDiskFailureDeathTest, an_unrelated_bus_error_still_kills_the_process) {
    if (sanitized) {
        GTEST_SKIP();
    }
    const TemporaryDirectory directory;
    const auto store = open(directory.path());
    EXPECT_EXIT(::raise(SIGBUS), ::testing::KilledBySignal(SIGBUS), "");
}

// LMDB would write its lock file through a map, and there is no block for it.
TEST(StoreDiskFailure, a_store_opens_on_a_full_disk) {
    const SmallDisk disk;
    if (!disk.mounted()) {
        GTEST_SKIP() << "needs root and the right to mount a tmpfs";
    }
    {
        const auto store = open(disk.path());
        must(put(*store, "k", 900));
    }
    EXPECT_FALSE(std::filesystem::exists(std::filesystem::symlink_status(disk.path() / "env" / "lock.mdb")));
    std::ofstream(disk.path() / "env" / "lock.mdb") << "of an earlier release";
    disk.fill();
    {
        const auto store = open(disk.path());
        EXPECT_EQ(size_of(*store, "k"), 900U);
    }
    std::filesystem::create_directory(disk.path() / "new");
    const auto fresh = LmdbStore::open({disk.path() / "new", tables, false});
    ASSERT_FALSE(fresh);
    EXPECT_EQ(fresh.error().code, Errc::disk_full) << fresh.error().message;
    EXPECT_FALSE(std::filesystem::exists(disk.path() / "new" / "data.mdb")) << "half of it would be damage";
}

TEST(StoreDiskFailure, the_directory_of_a_new_store_is_synced) {
    const TemporaryDirectory directory;
    std::set<std::pair<dev_t, ino_t>> synced;
    synced_directories = &synced;
    {
        const auto store = open(directory.path());
    }
    synced_directories = nullptr;
    for (const auto& path : {directory.path(), directory.path() / "env"}) {
        struct stat status{};
        ASSERT_EQ(::stat(path.c_str(), &status), 0);
        EXPECT_EQ(synced.count({status.st_dev, status.st_ino}), 1U) << path;
    }
}

TEST(StoreDiskFailure, an_address_space_limit_is_reported_with_its_remedy) {
    if (sanitized) {
        GTEST_SKIP();
    }
    const TemporaryDirectory directory;
    std::string said;
    const auto end = must(run_in_child(
        [&](const SendLine& say) {
            rlimit limit{std::uint64_t{8} << 30U, std::uint64_t{8} << 30U};
            ::setrlimit(RLIMIT_AS, &limit);
            if (::getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) {
                return;
            }
            const auto store = LmdbStore::open({directory.path() / "env", tables, false, limits::lmdb_map_bytes});
            say(store ? "opened" : std::string(to_string(store.error().code)) + ": " + store.error().message);
        },
        [&](std::string_view line) { said = line; }));
    ASSERT_TRUE(end.finished) << end.how;
    if (said.empty()) {
        GTEST_SKIP() << "this system ignores the limit, as qemu-user does";
    }
    EXPECT_TRUE(said.starts_with("system: ")) << said;
    EXPECT_NE(said.find("8192 MiB"), std::string::npos) << said;
    EXPECT_NE(said.find("ulimit -v unlimited"), std::string::npos) << said;
}

// ---- Room

TEST(StoreDiskSpaceReclaim, the_space_of_erased_records_returns_to_the_file_system) {
    for (const bool lazy : {false, true}) {
        const TemporaryDirectory directory;
        const auto data = directory.path() / "env" / "data.mdb";
        constexpr std::size_t value_bytes = 60'000;
        std::uint64_t full = 0;
        {
            const auto store = open(directory.path(), lazy);
            must(put(*store, "a small one", 8));  // as each store has: pages are free for good one commit later
            for (int i = 0; i < 400; ++i) {
                must(put(*store, "key" + std::to_string(i), value_bytes));
            }
            full = allocated(data);
            EXPECT_LT(must(store->give_back_room()), 1U << 20U) << "next to nothing is free";
            {
                const auto held = must(store->begin_read());
                auto txn = must(store->begin_write());
                for (int i = 0; i < 400; ++i) {
                    if (i % 10 != 0) {
                        must(txn->erase(0, view_of("key" + std::to_string(i))));
                    }
                }
                must(txn->commit(Durability::lazy));
                for (int i = 0; i < 20; ++i) {
                    (void)must(store->give_back_room());
                }
                EXPECT_EQ(must(held->get(0, view_of("key1")))->size(), value_bytes) << "a reader still needs it";
                EXPECT_GT(allocated(data), full / 2);
            }
            std::uint64_t given = 0;
            for (int i = 0; i < 200; ++i) {
                given += must(store->give_back_room());
            }
            EXPECT_GT(given, full / 2);
            EXPECT_LT(allocated(data), full / 2);
            for (int i = 0; i < 400; i += 10) {
                ASSERT_EQ(size_of(*store, "key" + std::to_string(i)), value_bytes);
            }
            for (int i = 0; i < 100; ++i) {
                must(put(*store, "again" + std::to_string(i), value_bytes));
            }
            (void)must(store->give_back_room());
        }
        EXPECT_EQ(must(check_store({directory.path() / "env", tables, {}})), std::nullopt);
        const auto store = open(directory.path(), lazy);
        for (int i = 0; i < 100; ++i) {
            ASSERT_EQ(size_of(*store, "again" + std::to_string(i)), value_bytes);
        }
    }
}

// The sync behind it succeeds.
TEST(StoreDiskFailure, a_failed_intermediate_sync_during_a_large_write_is_reported_as_an_io_error) {
    const TemporaryDirectory directory;
    const auto store = open(directory.path(), true);
    std::thread([&] {
        pace_writes();
        must(put(*store, "large", 3U << 20U));
        sync_instead = fail_with_enospc;
        const auto written = put(*store, "large", 3U << 20U);
        ASSERT_FALSE(written);
        EXPECT_EQ(written.error().code, Errc::io) << written.error().message;
    }).join();
}

}  // namespace
}  // namespace loyal::kvstore
