// Commands on a range that starts with more deleted keys than one read may scan, with the real work limits.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cluster.h"

namespace loyal::system_test {
namespace {

TEST(CliTombstoneRanges, many_tombstones_do_not_block_current_or_historical_range_reads) {
    ClusterOfProcesses cluster;
    cluster.up();
    std::string records;
    for (int number = 0; number < 210'000; ++number) {
        records += fmt::format("q/{:06}\tx\n", number);
    }
    write_text(cluster.path("keys.tsv"), records);
    ASSERT_EQ(cluster.loyal({"import", cluster.path("keys.tsv")}).exit, 0);
    ASSERT_EQ(cluster.loyal({"del", "--prefix", "q/"}).out, "210000\n");
    const auto put = nlohmann::json::parse(cluster.loyal({"put", "q/last", "still-here", "-w", "json"}).out);

    EXPECT_THAT(cluster.loyal({"get", "--prefix", "q/", "--limit", "1"}).out, testing::HasSubstr("still-here"));
    EXPECT_THAT(cluster.loyal({"export"}).out, testing::HasSubstr("still-here"));
    EXPECT_EQ(cluster.loyal({"del", "--prefix", "q/"}).out, "1\n");
    EXPECT_THAT(cluster.loyal({"get", "--prefix", "q/", "--rev", put["revision"].dump()}).out,
                testing::HasSubstr("still-here"));
}

}  // namespace
}  // namespace loyal::system_test
