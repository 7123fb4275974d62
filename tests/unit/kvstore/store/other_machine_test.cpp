// The store on a machine with another page size or another LMDB library. This file stands in for the functions that
// report those.
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>

#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/store_check.h"
#include "tests/unit/kvstore/support.h"

namespace {

std::atomic<long> simulated_page_bytes{0};  // 0 for this machine's.
std::array<int, 3> simulated_lmdb{0, 9, 24};

}  // namespace

#if !defined(LOYAL_SANITIZED)  // A sanitizer calls sysconf() before instrumented code can run.
extern "C" long sysconf(int name) noexcept {
    const long simulated = name == _SC_PAGESIZE ? simulated_page_bytes.load() : 0;
    return simulated != 0 ? simulated : ::__sysconf(name);
}
#endif

extern "C" char* mdb_version(int* major, int* minor, int* patch) {
    *major = simulated_lmdb[0];
    *minor = simulated_lmdb[1];
    *patch = simulated_lmdb[2];
    return nullptr;
}

namespace loyal::kvstore {
namespace {

class LmdbStorePortability : public ::testing::Test {
 protected:
    ~LmdbStorePortability() override {
        simulated_page_bytes = 0;
        simulated_lmdb = {0, 9, 24};
    }
    [[nodiscard]] Result<std::unique_ptr<LmdbStore>> open_store(const std::string& name) const {
        return LmdbStore::open({directory_.path() / name, {"one"}, true});
    }
    static void put_value(Store& store, std::string_view key, std::size_t bytes) {
        const auto txn = test::must(store.begin_write());
        test::must(txn->put(0, view_of(key), Bytes(bytes, 'v')));
        test::must(txn->commit(Durability::lazy));
    }
    static std::size_t readable_bytes(const ReadTxn& txn) {
        const ByteView value = *test::must(txn.get(0, view_of("large")));
        return static_cast<std::size_t>(std::count(value.begin(), value.end(), std::uint8_t{'v'}));
    }
    // Reading a map beyond the end of its file raises SIGBUS, as an unreadable sector does.
    void expect_guard(Store& store, const std::string& name) const {
        constexpr std::size_t value_bytes = 600'000;
        put_value(store, "large", value_bytes);
        const auto file = directory_.path() / name / "data.mdb";
        const std::string intact = test::read_file(file);
        {
            const auto txn = test::must(store.begin_read());
            // Stays clear of the value's end, which shares a page of the machine with the tables.
            const ByteView value = test::must(txn->get(0, view_of("large")))->first(value_bytes - 100'000);
            std::filesystem::resize_file(file, intact.find(std::string(1'000, 'v')) + value_bytes / 2);
            EXPECT_GT(std::count(value.begin(), value.end(), std::uint8_t{0}), 100'000);
            EXPECT_GT(std::count(value.begin(), value.end(), std::uint8_t{'v'}), 200'000);
        }
        std::fstream(file, std::ios::binary | std::ios::in | std::ios::out) << intact;
        put_value(store, "small", 1);
        EXPECT_EQ(readable_bytes(*test::must(store.begin_read())), value_bytes) << "the file is mapped again";
    }

    test::TemporaryDirectory directory_;
};

TEST_F(LmdbStorePortability, unreadable_mapped_pages_read_as_zeros_with_every_os_page_size) {
    for (const long created_with : {0L, 16'384L, 65'536L}) {
        for (const long opened_with : {0L, 16'384L, 65'536L}) {
            const std::string name = std::to_string(created_with) + "-" + std::to_string(opened_with);
            SCOPED_TRACE(name);
            simulated_page_bytes = created_with;
            ASSERT_TRUE(open_store(name));
            simulated_page_bytes = std::max<long>(opened_with, ::getpagesize());
            expect_guard(*test::must(open_store(name)), name);
            EXPECT_EQ(test::must(check_store_here({directory_.path() / name, {"one"}, {}})), std::nullopt);
        }
    }
}

TEST_F(LmdbStorePortability, an_unreadable_lmdb_table_list_is_reported_as_corruption) {
    const auto store = test::must(open_store("state.1"));
    put_value(*store, "large", 600'000);
    std::filesystem::resize_file(directory_.path() / "state.1" / "data.mdb", 300'000);
    const Result<void> written =
        store->begin_write().and_then([](const auto& txn) { return txn->put(0, view_of("k"), view_of("v")); });
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::corrupted) << written.error().message;
}

TEST_F(LmdbStorePortability, unreadable_mapped_pages_cause_no_crash_with_many_open_stores) {
    std::vector<std::unique_ptr<LmdbStore>> stores;
    for (int i = 0; i < 20; ++i) {
        stores.push_back(
            test::must(LmdbStore::open({directory_.path() / std::to_string(i), {"one"}, true, 8U << 20U})));
    }
    expect_guard(*stores.back(), "19");
}

TEST_F(LmdbStorePortability, an_unsupported_lmdb_version_is_rejected_before_any_file_is_created) {
    for (const std::array<int, 3> version : {std::array{0, 9, 90}, std::array{1, 0, 0}, std::array{0, 10, 0}}) {
        simulated_lmdb = version;
        const auto store = open_store("state.1");
        ASSERT_FALSE(store);
        EXPECT_EQ(store.error().code, Errc::system);
        EXPECT_EQ(open_read_only(directory_.path(), {}).error().code, Errc::system);
        EXPECT_FALSE(check_lmdb_formats(directory_.path()));
    }
    EXPECT_TRUE(std::filesystem::is_empty(directory_.path()));
}

TEST_F(LmdbStorePortability,
       an_lmdb_file_counts_as_an_unsupported_format_only_if_both_meta_pages_have_another_version) {
    ASSERT_TRUE(open_store("state.1"));
    const auto file = directory_.path() / "state.1" / "data.mdb";
    std::string content = test::read_file(file);
    const auto second_page = static_cast<std::size_t>(std::min(::getpagesize(), 32'768));
    const auto passes_after_flip = [&](std::size_t page) {
        content[page + 20] ^= 2;  // Turns version 1 into 3, and back.
        std::ofstream(file, std::ios::binary) << content;
        return check_lmdb_formats(directory_.path()).has_value();
    };
    EXPECT_TRUE(passes_after_flip(0));
    EXPECT_FALSE(passes_after_flip(second_page)) << "both meta pages name version 3";
    EXPECT_TRUE(passes_after_flip(0));
}

}  // namespace
}  // namespace loyal::kvstore
