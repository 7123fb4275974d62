// Deleted records must leave an LMDB file: its free pages, and the unused parts of the pages that are in use.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <map>
#include <random>

#include "base/files.h"
#include "tests/unit/kvstore/file_search.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::files_with;
using test::filled_with;
using test::must;

class LmdbUnusedSpace : public testing::Test {
 protected:
    // Overwrites random records with values of all sizes, from inside a leaf page to several overflow pages.
    void write(std::string_view marker, std::size_t count) {
        const auto txn = must(store_->begin_write());
        for (std::size_t i = 0; i < count; ++i) {
            const std::string key = std::to_string(random_() % 400);
            records_[key] = filled_with(marker, 20 + random_() % (random_() % 2 == 0 ? 300 : 9'000));
            must(txn->put(0, view_of(key), view_of(records_[key])));
        }
        must(txn->commit(Durability::lazy));
    }
    void erase_all(std::string_view marker) {
        const auto txn = must(store_->begin_write());
        std::erase_if(records_, [&](const auto& record) {
            return record.second.starts_with(marker) && txn->erase(0, view_of(record.first)).has_value();
        });
        must(txn->commit(Durability::lazy));
    }
    void expect_intact() {
        const auto txn = must(store_->begin_read());
        for (const auto& [key, value] : records_) {
            EXPECT_TRUE(text_of(must(txn->get(0, view_of(key))).value()) == value) << key;
        }
    }
    [[nodiscard]] std::uint64_t allocated() const {
        struct stat status{};
        ::stat((directory_.path() / "env/data.mdb").c_str(), &status);
        return static_cast<std::uint64_t>(status.st_blocks) * 512;
    }

    test::TemporaryDirectory directory_;
    std::unique_ptr<LmdbStore> store_ = must(LmdbStore::open({directory_.path() / "env", {"one"}, true}));
    std::map<std::string, std::string> records_;
    std::mt19937_64 random_{29};
};

TEST_F(LmdbUnusedSpace, wiping_free_pages_removes_deleted_values_from_the_lmdb_file_despite_interleaved_writes) {
    write("kept-value", 200);
    write("SECRET", 600);
    write("kept-value", 300);
    erase_all("SECRET");
    ASSERT_NE(files_with(directory_.path(), "SECRET"), "");
    for (bool is_first = true; must(store_->clear_unused_space(is_first)); is_first = false) {
        write("kept-value", 2);
    }
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
    write("kept-value", 2'000);  // This takes the page buffers that LMDB has not used since they held the secret.
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
    expect_intact();
}

TEST_F(LmdbUnusedSpace, a_value_overwritten_or_deleted_in_the_same_transaction_never_reaches_the_file) {
    const auto txn = must(store_->begin_write());
    must(txn->put(0, view_of("k"), view_of(filled_with("SECRET", 20'000))));
    must(txn->put(0, view_of("k"), view_of("small")));
    must(txn->put(0, view_of("l"), view_of(filled_with("SECRET", 500))));
    must(txn->erase(0, view_of("l")));
    must(txn->commit(Durability::lazy));
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
}

TEST_F(LmdbUnusedSpace, wiping_free_lmdb_pages_waits_for_open_readers_and_then_frees_the_disk_space) {
    write("SECRET", 1'000);
    const auto [key, value] = *records_.begin();
    auto reader = must(store_->begin_read());
    write("kept-value", 20);
    erase_all("SECRET");
    for (int step = 0; step < 5; ++step) {
        EXPECT_TRUE(must(store_->clear_unused_space(step == 0)));
    }
    EXPECT_TRUE(text_of(must(reader->get(0, view_of(key))).value()) == value);
    reader.reset();
    const std::uint64_t before = allocated();
    while (must(store_->clear_unused_space(false))) {
    }
    EXPECT_LT(allocated(), before / 4);
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
    expect_intact();
}

// FALLOC_FL_KEEP_SIZE stands in for the speculative preallocation of XFS.
TEST_F(LmdbUnusedSpace, disk_space_preallocated_beyond_the_end_of_the_lmdb_file_is_reclaimed) {
    constexpr std::uint64_t extra = 16U << 20U;
    const auto path = directory_.path() / "env/data.mdb";
    const FileHandle file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    const auto preallocate = [&] {
        const auto end = static_cast<off_t>(std::filesystem::file_size(path));
        return ::fallocate(file.get(), FALLOC_FL_KEEP_SIZE, end, extra) == 0 && allocated() >= extra;
    };
    write("kept-value", 200);
    if (!preallocate()) {
        GTEST_SKIP() << "this file system cannot preallocate";
    }
    for (bool is_first = true; must(store_->clear_unused_space(is_first)); is_first = false) {
        write("kept-value", 2);
    }
    EXPECT_LT(allocated(), extra / 2);
    ASSERT_TRUE(preallocate());
    EXPECT_GT(must(store_->give_back_room()), extra / 2);
    EXPECT_LT(allocated(), extra / 2);
    expect_intact();
}

}  // namespace
}  // namespace loyal::kvstore
