// A replica does not fetch what it is verifying (N10), and backs off its VIEW-CHANGE retransmissions (V7).
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test::repeated_work {
namespace {

// The others commit a block on every tick, but no proposal reaches the core of replica 3. Returns the time at which
// that replica has fetched the first block.
std::uint64_t first_fetch_ms(bool is_verifying) {
    TestCluster cluster(shape_of({}, {}));
    cluster.run(100);
    const Height before = cluster.status(3).committed.height;
    std::uint64_t ticks = 0;
    while (cluster.status(3).committed.height == before && ticks < 200) {
        cluster.submit(0, "write", ++ticks);
        cluster.wall_ms += cluster.tick_ms;
        for (std::size_t replica = 0; replica < 4; ++replica) {
            cluster.set_clock(replica, cluster.wall_ms);
            cluster.input(replica, Tick{replica == 3 && is_verifying});
            cluster.end_batch(replica);
        }
        cluster.deliver([](const Packet& packet) { return packet.to.value != 3 || !is<Propose>(packet); });
        cut(cluster);
    }
    return ticks * cluster.tick_ms;
}

TEST(RedundantBlockFetch, a_replica_postpones_fetching_blocks_for_a_bounded_time_while_proposals_await_verification) {
    const std::uint64_t wait_ms = Options().progress_min_ms;
    EXPECT_LT(first_fetch_ms(false), wait_ms / 2);
    EXPECT_GE(first_fetch_ms(true), wait_ms);
    EXPECT_LE(first_fetch_ms(true), 2 * wait_ms + 100);
}

// Replicas 1 to 4 of seven want view 1, but lack a quorum.
class ViewChangeResends : public testing::Test {
 protected:
    ViewChangeResends() {
        cluster_.run(10);
        for (const std::size_t peer : {1U, 3U, 4U}) {
            requests_view(peer, View(1));
        }
    }
    static Shape seven() {
        Shape shape;
        shape.n = 7;
        return shape;
    }
    void requests_view(std::size_t peer, View view) {
        EXPECT_TRUE(cluster_.inject(peer, 2, cluster_.view_change(peer, view, genesis_lock_of(cluster_), {})));
    }
    // Returns how often replica 2 sends its VIEW-CHANGE to `peer` in the next four resend intervals.
    std::ptrdiff_t copies_to(std::size_t peer) {
        cut(cluster_);
        cluster_.tick(2, 80);
        return std::ranges::count_if(
            cluster_.bag, [&](const Packet& packet) { return is<ViewChange>(packet) && from_to(packet, 2, peer); });
    }

    TestCluster cluster_{seven()};
};

TEST_F(ViewChangeResends, a_view_change_message_is_resent_less_often_only_to_backups_that_have_already_joined) {
    EXPECT_EQ(copies_to(3), 4);
    EXPECT_EQ(copies_to(3), 1);
    EXPECT_EQ(copies_to(1), 4) << "the new primary";
    EXPECT_EQ(copies_to(5), 4) << "a peer that may be cut off";
    EXPECT_EQ(copies_to(3), 1) << "they never stop, because a peer can restart";
}

TEST_F(ViewChangeResends, a_peer_that_joins_the_view_change_resets_the_resend_backoff_only_once) {
    (void)copies_to(5);
    requests_view(5, View(1));
    EXPECT_EQ(copies_to(5), 4);
    requests_view(5, View(1));
    requests_view(5, View(2));
    EXPECT_EQ(copies_to(5), 1);
}

}  // namespace
}  // namespace loyal::consensus::test::repeated_work
