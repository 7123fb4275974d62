#include "client/backup/etcd/record_sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "tests/unit/base/temporary_directory.h"

namespace loyal::backup {
namespace {

// The limits give one run, several runs, and so many runs that they are merged early. Some records exceed a buffer.
TEST(EtcdImportRecordSorter, sorts_like_a_stable_sort_and_leaves_no_file) {
    const loyal::test::TemporaryDirectory directory;
    for (const RecordSorter::Limits limits : {RecordSorter::Limits{}, {100'000, 256}, {20'000, 3}}) {
        std::mt19937 random(1);
        RecordSorter sorter(directory.path(), limits);
        std::vector<std::pair<std::string, std::string>> added;
        for (int i = 0; i < 2'000; ++i) {
            const std::size_t padding = random() % 100 == 0 ? 70'000 : 0;
            added.emplace_back(std::string(random() % 4, static_cast<char>(random() % 5 * 60)),
                               i % 7 == 0 ? "" : std::to_string(i) + std::string(padding, '.'));
            ASSERT_TRUE(sorter.add(view_of(added.back().first), view_of(added.back().second)));
        }
        std::stable_sort(added.begin(), added.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
        for (int pass = 0; pass < 2; ++pass) {
            decltype(added) visited;
            ASSERT_TRUE(sorter.visit([&](ByteView key, ByteView content) {
                visited.emplace_back(text_of(key), text_of(content));
                return Result<void>();
            }));
            EXPECT_TRUE(visited == added) << "runs of " << limits.run_bytes << " bytes";
        }
        EXPECT_EQ(loyal::test::entries_in(directory.path()), 0U);
    }
}

TEST(EtcdImportRecordSorter, reports_a_directory_that_it_cannot_write_to) {
    const loyal::test::TemporaryDirectory directory;
    RecordSorter sorter(directory / "missing", {1, 2});
    const Result<void> added = sorter.add(view_of("key"), {});
    ASSERT_FALSE(added);
    EXPECT_EQ(added.error().code, Errc::not_found);
}

}  // namespace
}  // namespace loyal::backup
