#include "kvstore/transfer/log_release.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using consensus::Height;
using consensus::ReplicaIndex;

constexpr Height all(1'000'000);  // the own state is durable

TEST(LogTruncationTest, the_log_below_a_stable_checkpoint_is_released_once_the_local_state_is_durable) {
    kvstore::LogRelease release;
    EXPECT_EQ(release.below(all, true, 0), Height(0));
    release.stable(Height(100));
    EXPECT_EQ(release.below(Height(99), true, 0), Height(0));
    EXPECT_EQ(release.below(Height(100), true, 0), Height(100));
    release.stable(Height(200));
    EXPECT_EQ(release.below(Height(150), true, 0), Height(100));
}

TEST(LogTruncationTest, blocks_after_a_checkpoint_that_a_peer_fetches_are_kept_for_a_while) {
    kvstore::LogRelease release;
    release.stable(Height(100));
    ASSERT_EQ(release.below(all, true, 0), Height(100));
    release.request_received(ReplicaIndex(1), Height(100), 1'000);
    release.request_received(ReplicaIndex(2), Height(200), 1'000);
    release.stable(Height(300));
    EXPECT_EQ(release.below(all, true, 2'000), Height(100));
    release.request_received(ReplicaIndex(1), Height(300), 2'000);  // it moved on
    EXPECT_EQ(release.below(all, true, 3'000), Height(200));
    EXPECT_EQ(release.below(all, true, 1'000 + kvstore::LogRelease::kept_ms), Height(200));
    EXPECT_EQ(release.below(all, true, 1'001 + kvstore::LogRelease::kept_ms), Height(300));
}

TEST(LogTruncationTest, a_peer_that_keeps_fetching_pins_a_bounded_number_of_blocks) {
    kvstore::LogRelease release;
    for (std::uint64_t i = 1; i < 100; ++i) {
        release.request_received(ReplicaIndex(1), Height(100), i);
        release.stable(Height(100 * i));
        const Height below = release.below(all, true, i);
        EXPECT_GE(below.plus(kvstore::LogRelease::kept_blocks), Height(100 * i));
    }
}

TEST(LogTruncationTest, low_disk_space_irrevocably_releases_blocks_kept_for_fetching_peers) {
    kvstore::LogRelease release;
    release.request_received(ReplicaIndex(1), Height(100), 0);
    release.stable(Height(300));
    EXPECT_EQ(release.below(all, false, 0), Height(300));
    release.request_received(ReplicaIndex(1), Height(100), 1);
    EXPECT_EQ(release.below(all, true, 1), Height(300));
}

}  // namespace
}  // namespace loyal::replica
