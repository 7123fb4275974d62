// Pitfalls of the crash fault model (docs/internals/protocol/pitfalls.md: 17, 18, 24).
#include <gtest/gtest.h>

#include "tests/unit/consensus/disk_losses.h"

namespace loyal::consensus::test {
namespace {

Shape crash_shape(std::size_t n, const std::vector<std::string>& off) {
    Shape shape = shape_of(off, {});
    shape.n = n;
    shape.fault_model = FaultModel::crash;
    return shape;
}

// View changes of crash mode need a pre-vote: everybody in `members` misses the leader.
void change_view(TestCluster& cluster, const Members& members, View view) {
    const auto view_change_traffic = [&](const Packet& packet) {
        return among(packet, members) &&
               (is<PreVote>(packet) || is<PreVoteGrant>(packet) || is<ViewChange>(packet) || is<NewView>(packet));
    };
    for (int i = 0; i < 3000; ++i) {
        bool entered = true;
        for (const std::size_t member : members) {
            entered = entered && cluster.status(member).entered >= view;
        }
        if (entered) {
            break;
        }
        for (const std::size_t member : members) {
            cluster.tick(member);
        }
        cluster.deliver(view_change_traffic);
    }
    for (const std::size_t member : members) {
        EXPECT_EQ(cluster.status(member).entered, view) << member;
    }
    cut(cluster);
}

// 17. R0 alone has b of view 0. View 1: R1's x reaches R2, and R1 dies before its own write. View 2 of {R0, R2} starts
// from x and commits it at R2. View 3 of {R0, R1} must start from x as well.
TEST(CrashModeLockPitfall17,
     in_crash_mode_a_replica_locks_the_starting_block_of_a_new_view_so_that_later_views_keep_it) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(crash_shape(3, off));
            propose_to(cluster, 0, {}, "b");
            cut(cluster);
            change_view(cluster, {1, 2}, View(1));
            cluster.replicas[1].auto_persist = false;
            const BlockRef x = propose_to(cluster, 1, {2}, "x");
            EXPECT_EQ(cluster.status(2).lock.block, x);
            cluster.replicas[1].auto_persist = true;
            cluster.crash(1);
            cut(cluster);
            // R0 needs x's body before it enters.
            for (int i = 0; i < 600 && cluster.status(0).prep != x; ++i) {
                cluster.wall_ms += cluster.tick_ms;
                for (const std::size_t member : {0UL, 2UL}) {
                    cluster.set_clock(member, cluster.wall_ms);
                    cluster.tick(member);
                }
                // R0 hears nothing of view 1.
                const bool in_view_2 = cluster.status(2).entered == View(2);
                cluster.deliver([&](const Packet& packet) {
                    const auto* new_view = std::get_if<NewView>(&packet.message);
                    const bool of_view_1 =
                        (new_view != nullptr && new_view->view == View(1)) || (is<Blocks>(packet) && !in_view_2);
                    return among(packet, {0, 2}) && !is<Vote>(packet) && !of_view_1;
                });
            }
            EXPECT_EQ(cluster.status(0).prep, x);
            EXPECT_EQ(cluster.status(2).entered, View(2));
            cluster.deliver([](const Packet& packet) { return is<Vote>(packet) && from_to(packet, 0, 2); });
            EXPECT_TRUE(cluster.executed_text(2, "x"));
            cut(cluster);
            cluster.restart(1);
            cut(cluster);
            cluster.run(300, {0, 1});
            cluster.submit(0, "later", 9);
            cluster.run(50, {0, 1});
            cluster.check_agreement();
            EXPECT_TRUE(cluster.executed_text(0, "later"));
            return !cluster.executed_text(0, "x");
        },
        {"8a"});
}

// 18. R4 alone holds b of view 0; the others commit x in view 1. The leader's word about view 1 says nothing of b.
TEST(CrashModeCommitPitfall18,
     a_backup_does_not_apply_the_commit_height_of_a_new_primary_to_its_own_blocks_from_an_old_view) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(crash_shape(5, off));
            propose_to(cluster, 0, {4}, "b");
            cluster.crash(0);
            cut(cluster);
            change_view(cluster, {1, 2, 3}, View(1));
            cluster.submit(1, "x", 2);
            cluster.run(30, {1, 2, 3});
            EXPECT_TRUE(cluster.executed_text(1, "x"));
            cluster.inject(1, 4, Heartbeat{View(1), View(1), Height(4), Height(4)});
            cluster.check_agreement();
            return false;
        },
        {"8c"});
}

// The other side of 18. R0 leads view 0 and is cut off with R3, who has its b; the others commit x in view 1. R0 comes
// back and learns of x, but not yet of view 1: what it says as the leader of view 0 must not commit b at R3.
TEST(CrashModeCommitPitfall18, an_old_primary_that_caught_up_does_not_make_backups_commit_its_abandoned_blocks) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(crash_shape(5, off));
            propose_to(cluster, 0, {3}, "b");
            cut(cluster);
            change_view(cluster, {1, 2, 4}, View(1));
            cluster.submit(1, "x", 2);
            cluster.run(30, {1, 2, 4});
            EXPECT_TRUE(cluster.executed_text(1, "x"));
            for (int i = 0; i < 600 && !cluster.executed_text(0, "x"); ++i) {
                for (const std::size_t member : {0UL, 1UL}) {
                    cluster.tick(member);
                }
                cluster.deliver([](const Packet& packet) {
                    const bool catches_up = is<Heartbeat>(packet) || is<Fetch>(packet) || is<Blocks>(packet);
                    return among(packet, {0, 1}) && catches_up;
                });
            }
            EXPECT_TRUE(cluster.executed_text(0, "x"));
            EXPECT_EQ(cluster.status(0).entered, View(0));
            cut(cluster);
            cluster.tick(0, 30);
            cluster.deliver([](const Packet& packet) { return is<Heartbeat>(packet) && from_to(packet, 0, 3); });
            cluster.check_agreement();
            return cluster.executed_text(3, "b");
        },
        {"8c-own"});
}

// R0 and R2 accept a in view 0, and R1 alone accepts b in view 1. View 3 commits a, which R2 fetches. A late
// VIEW-CHANGE then lets R2 start view 2 on b, while its prepare head is still a.
TEST(CrashModeCommitPitfall18,
     a_primary_announces_no_commit_height_if_its_view_starts_on_a_fork_of_its_committed_chain) {
    TestCluster cluster(crash_shape(5, {}));
    const auto request_view = [&](View view) {  // R4 times out, and R3 joins it.
        cut(cluster);
        EXPECT_TRUE(
            cluster.inject(4, 3, cluster.view_change(4, view, genesis_lock_of(cluster), {View(0), cluster.genesis()})));
    };
    propose_to(cluster, 0, {2}, "a");
    request_view(View(1));
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && among(packet, {1, 3, 4}); });
    cluster.submit(1, "b", 2);
    request_view(View(2));
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && packet.from.value == 3; });
    const ViewChange late = cluster.last_view_change(1).value();
    ASSERT_EQ(late.lock.block.height, Height(1));
    request_view(View(3));
    cluster.run(30, {0, 3, 4});
    for (int i = 0; i < 600 && !cluster.executed_text(2, "a"); ++i) {
        cluster.tick(2);
        cluster.tick(3);
        cluster.deliver([](const Packet& packet) {
            return among(packet, {2, 3}) && (is<Heartbeat>(packet) || is<Fetch>(packet) || is<Blocks>(packet));
        });
    }
    ASSERT_TRUE(cluster.executed_text(2, "a"));
    cut(cluster);
    cluster.inject(1, 2, late);
    cluster.run(30, {1, 2});
    EXPECT_EQ(cluster.status(1).entered, View(2));
    EXPECT_FALSE(cluster.executed_text(1, "b"));
    cluster.run(600);
    EXPECT_TRUE(cluster.executed_text(1, "a"));
    cluster.check_agreement();
}

TEST(CrashModeCommitPitfall18, a_new_primary_announces_no_commit_height_until_it_has_persisted_its_new_view) {
    TestCluster cluster(crash_shape(3, {}));
    cluster.submit(0, "a");
    cluster.run(30);
    const Status voter = cluster.status(2);
    cluster.replicas[1].auto_persist = false;
    cluster.inject(2, 1, cluster.view_change(2, View(1), voter.lock, {View(0), voter.prep}));
    while (cluster.status(1).entered == View(0) && !cluster.replicas[1].unsynced.empty()) {
        cluster.persist_one(1);
    }
    ASSERT_EQ(cluster.status(1).entered, View(1));
    const auto announced = [&] {
        cut(cluster);
        cluster.tick(1, 15);
        const auto beat = std::ranges::find_if(cluster.bag, is<Heartbeat>);
        return beat == cluster.bag.end() ? Height() : std::get<Heartbeat>(beat->message).committed;
    };
    EXPECT_EQ(announced(), Height(0));
    while (!cluster.replicas[1].unsynced.empty()) {
        cluster.persist_one(1);
    }
    EXPECT_EQ(announced(), Height(1));
}

// 24. R0 and R1 commit b. R1's newest copy of its voting state rots, and the one that is left is of before b. If it
// were used, R1 and R2 would start view 1 without b. R1 cannot tell what the newer one said: it is amnesiac (A6), and
// waits for somebody who remembers.
TEST(CorruptVotingStatePitfall24,
     a_replica_whose_newest_voting_state_is_corrupt_enters_recovery_instead_of_using_an_older_copy) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(crash_shape(3, off));
            const std::size_t older = cluster.replicas[1].log.size();
            cluster.submit(0, "b");
            cluster.deliver([](const Packet& packet) { return among(packet, {0, 1}); });
            EXPECT_TRUE(cluster.executed_text(0, "b"));
            cluster.crash(0);
            cut(cluster);
            cluster.replicas[1].votes_lost = "the newest copy of the voting state is damaged";
            cluster.roll_back(1, older);
            cluster.submit(1, "x", 2);
            cluster.submit(2, "x", 2);
            cluster.run(600, {1, 2});
            if (off.empty()) {
                EXPECT_FALSE(cluster.executed_text(1, "x") || cluster.executed_text(2, "x"));
                EXPECT_TRUE(cluster.status(1).amnesiac);
                cluster.restart(0);
                cluster.run(6000);
                EXPECT_TRUE(cluster.executed_text(1, "b") && cluster.executed_text(2, "b"));
                EXPECT_TRUE(cluster.executed_text(0, "x"));
                EXPECT_FALSE(cluster.status(1).amnesiac);
            }
            cluster.check_agreement();
            return false;
        },
        {"A2"});
}

// The promise of 17's leader: what it did not write, it did not lock.
TEST(ConsensusCrashMode, pre_vote_keeps_a_disconnected_backup_from_forcing_a_view_change) {
    TestCluster cluster(crash_shape(3, {}));
    cluster.submit(0, "a");
    cluster.run(5);
    // R2 hears nothing for long, and comes back: the others stay where they are.
    cluster.tick(2, 500);
    cluster.run(50);
    EXPECT_EQ(cluster.status(0).entered, View(0));
    EXPECT_EQ(cluster.status(2).entered, View(0));
    EXPECT_EQ(cluster.status(2).promised, View(0));
}

// R0 alone has b. It reports b in its VIEW-CHANGE, and then fails for good.
TEST(ConsensusCrashMode, a_new_primary_does_not_wait_for_a_block_that_a_quorum_lacks) {
    TestCluster cluster(crash_shape(3, {}));
    const BlockRef b = propose_to(cluster, 0, {}, "b");
    cut(cluster);
    cluster.crash(0);
    cluster.restart(0);
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && packet.from == ReplicaIndex(0); });
    ASSERT_EQ(cluster.last_view_change(0).value().lock.block, b);
    cluster.crash(0);
    cluster.run(5, {1, 2});
    EXPECT_EQ(cluster.status(1).entered, View(1));
    EXPECT_EQ(cluster.status(2).entered, View(1));
}

// R2 needs long to fetch the base of view 1. The primary cannot commit its next block without R2.
TEST(ConsensusCrashMode,
     a_proposal_does_not_expire_while_a_backup_is_still_fetching_the_starting_block_of_the_new_view) {
    TestCluster cluster(crash_shape(3, {}));
    propose_to(cluster, 0, {1}, "base");
    cut(cluster);
    cluster.crash(0);
    cluster.restart(0);
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) || is<NewView>(packet); });
    cluster.deliver([](const Packet& packet) { return among(packet, {0, 1}); });
    cluster.crash(0);
    propose_to(cluster, 1, {2}, "next", 2);
    ASSERT_EQ(cluster.status(2).entered, View(0));
    cluster.wall_ms += 5'000;
    cluster.run(30, {1, 2});
    EXPECT_EQ(cluster.status(1).entered, View(1));
    EXPECT_TRUE(cluster.executed_text(1, "next"));
}

// R0's clock is 10 s ahead, and nobody else accepts what it proposes. R1, which leads next, has the others' word that
// it was not committed, and moves nobody's time.
TEST(ConsensusCrashMode, a_view_change_drops_a_block_with_a_future_timestamp_that_only_its_proposer_accepted) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(crash_shape(3, off));
            const std::uint64_t ahead_ms = cluster.wall_ms + 10'000;
            cluster.set_clock(0, ahead_ms);
            cluster.submit(0, "b");
            cluster.submit(1, "x", 2);
            for (int i = 0; i < 600 && !cluster.executed_text(1, "x"); ++i) {
                for (const std::size_t member : {0UL, 1UL, 2UL}) {
                    cluster.tick(member);
                }
                cluster.deliver();
            }
            EXPECT_TRUE(cluster.executed_text(1, "x"));
            cluster.check_agreement();
            return block_of(cluster, cluster.status(1).committed)->header.hlc.wall_ms() >= ahead_ms;
        },
        {"V4-time"});
}

}  // namespace
}  // namespace loyal::consensus::test
