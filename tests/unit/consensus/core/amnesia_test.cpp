// Replicas that lose their disks and come back (docs/internals/protocol.md A1 to A5).
#include <gtest/gtest.h>

#include "tests/unit/consensus/adversary.h"
#include "tests/unit/consensus/checkpoint_schedules.h"
#include "tests/unit/consensus/disk_losses.h"

namespace loyal::consensus::test {
namespace {

Members up_to(std::size_t n) {
    Members all;
    for (std::size_t i = 0; i < n; ++i) {
        all.insert(i);
    }
    return all;
}

// The disks of `lost` go at once. The others go on without them, and they come back.
void expect_recovery(std::size_t n, FaultModel model, const Members& lost) {
    TestCluster cluster(losing_shape(n, model));
    const Members all = up_to(n);
    ASSERT_TRUE(works(cluster, all, "before", 1));
    for (const std::size_t replica : lost) {
        cluster.lose_disk(replica);
        EXPECT_TRUE(cluster.status(replica).amnesiac);
        EXPECT_FALSE(cluster.replicas[replica].core->serving());
    }
    cut(cluster);
    const std::size_t since = cluster.history.size();
    Members others = all;
    for (const std::size_t replica : lost) {
        others.erase(replica);
    }
    const View first = cluster.status(*others.begin()).entered;
    // They read along and execute while they are silent.
    ASSERT_TRUE(works(cluster, all, "meanwhile", 2));
    for (const std::size_t replica : lost) {
        EXPECT_TRUE(cluster.status(replica).amnesiac);
        EXPECT_EQ(statements_of(cluster, replica, since), 0U);
    }
    ASSERT_TRUE(remember(cluster, all, lost));
    for (const std::size_t replica : lost) {
        EXPECT_GT(cluster.status(replica).entered, first.plus(3)) << "M+2, and the silent one";
        EXPECT_EQ(contradiction_of(cluster, replica), std::nullopt);
    }
    cluster.run(100, all);
    // Nobody asks for rotations any more.
    const View settled = cluster.status(*others.begin()).entered;
    cluster.run(500, all);
    EXPECT_EQ(cluster.status(*others.begin()).entered, settled);
    // They count again: with them, f others may fail.
    const std::size_t f = cluster.membership.quorum().f;
    Members alive = all;
    for (std::size_t i = 0; i < f && i < others.size(); ++i) {
        alive.erase(*std::next(others.begin(), static_cast<std::ptrdiff_t>(i)));
    }
    EXPECT_TRUE(works(cluster, alive, "with them", 3, 3000));
    for (const std::size_t replica : lost) {
        EXPECT_EQ(contradiction_of(cluster, replica), std::nullopt);
        EXPECT_FALSE(cluster.status(replica).halted);
    }
}

TEST(ConsensusDiskLossRecovery, one_of_four_replicas_recovers_from_a_lost_disk) {
    expect_recovery(4, FaultModel::byzantine, {2});
}
TEST(ConsensusDiskLossRecovery, the_primary_of_four_replicas_recovers_from_a_lost_disk) {
    expect_recovery(4, FaultModel::byzantine, {0});
}
TEST(ConsensusDiskLossRecovery, two_of_seven_replicas_recover_from_simultaneous_disk_losses) {
    expect_recovery(7, FaultModel::byzantine, {1, 5});
}
TEST(ConsensusDiskLossRecovery, one_of_three_replicas_recovers_from_a_lost_disk_in_crash_mode) {
    expect_recovery(3, FaultModel::crash, {1});
}
TEST(ConsensusDiskLossRecovery, the_primary_of_three_replicas_recovers_from_a_lost_disk_in_crash_mode) {
    expect_recovery(3, FaultModel::crash, {0});
}
TEST(ConsensusDiskLossRecovery, two_of_five_replicas_recover_from_lost_disks_in_crash_mode) {
    expect_recovery(5, FaultModel::crash, {0, 3});
}

// Nothing was ever written, so the primary proposes an empty block for the amnesiac to lock.
TEST(ConsensusDiskLossRecovery, a_replica_recovers_from_a_disk_lost_before_the_first_write) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(losing_shape(4, model));
        cluster.run(10);
        cluster.lose_disk(3);
        EXPECT_TRUE(remember(cluster, up_to(4), {3}));
        EXPECT_TRUE(works(cluster, up_to(4), "first", 1));
    }
}

// R1 alone locks the first block and votes to commit it. Then it loses its disk, the others restart, and no vote of
// view 0 arrives any more but R1's late one. Later views begin from the genesis lock, which is lower than R1's
// forgotten one.
TEST(ConsensusDiskLossRecovery,
     a_replica_that_alone_locked_a_block_and_then_lost_its_disk_recovers_without_equivocating) {
    TestCluster cluster(losing_shape(4, FaultModel::byzantine));
    cluster.submit(0, "first");
    cluster.deliver(is<Propose>);
    cluster.deliver([](const Packet& packet) { return packet.to == ReplicaIndex(1); });
    const Vote forgotten = votes_of(cluster, 1, View(0)).back();
    ASSERT_TRUE(forgotten.has_commit());
    for (const std::size_t replica : {0UL, 2UL, 3UL}) {
        cluster.restart(replica);
    }
    cluster.lose_disk(1);
    cut(cluster);
    cluster.inject(1, 2, forgotten);
    for (int i = 0; i < 3'000 && cluster.status(1).amnesiac; ++i) {
        cluster.tick_all();
        cluster.deliver(
            [](const Packet& packet) { return !is<Vote>(packet) || std::get<Vote>(packet.message).view > View(0); });
        cut(cluster);
    }
    EXPECT_FALSE(cluster.status(1).amnesiac);
    EXPECT_TRUE(cluster.replicas[2].accusations.empty());
    EXPECT_EQ(contradiction_of(cluster, 1), std::nullopt);
}

TEST(ConsensusDiskLossRecovery, a_replica_that_restarts_during_recovery_signs_nothing_until_it_has_recovered) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(losing_shape(4, model));
        ASSERT_TRUE(works(cluster, up_to(4), "a", 1));
        cluster.lose_disk(1);
        cluster.run(250);
        ASSERT_TRUE(cluster.status(1).amnesiac);
        const std::size_t since = cluster.history.size();
        cluster.restart(1);
        EXPECT_TRUE(cluster.status(1).amnesiac) << "it is durable";
        cluster.run(100);
        EXPECT_EQ(statements_of(cluster, 1, since), 0U);
        EXPECT_TRUE(remember(cluster, up_to(4), {1}));
        EXPECT_TRUE(works(cluster, {0, 1, 2}, "b", 2));
        EXPECT_EQ(contradiction_of(cluster, 1), std::nullopt);
    }
}

TEST(ConsensusDiskLossRecovery, a_replica_recovers_from_losing_its_disk_twice) {
    TestCluster cluster(losing_shape(4, FaultModel::byzantine));
    ASSERT_TRUE(works(cluster, up_to(4), "a", 1));
    for (std::uint64_t round = 0; round < 2; ++round) {
        cluster.lose_disk(1);
        ASSERT_TRUE(remember(cluster, up_to(4), {1}));
        ASSERT_TRUE(works(cluster, up_to(4), "b" + std::to_string(round), 2 + round));
    }
    EXPECT_EQ(contradiction_of(cluster, 1), std::nullopt);
}

// One loss after the other: at every moment q of n know what they promised.
TEST(ConsensusDiskLossRecovery, the_cluster_survives_losing_every_disk_in_turn) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(losing_shape(4, model));
        ASSERT_TRUE(works(cluster, up_to(4), "kept", 1));
        for (std::size_t victim = 0; victim < 4; ++victim) {
            cluster.lose_disk(victim);
            ASSERT_TRUE(remember(cluster, up_to(4), {victim})) << victim;
            ASSERT_TRUE(works(cluster, up_to(4), "after " + std::to_string(victim), 2 + victim));
        }
        for (std::size_t i = 0; i < 4; ++i) {
            EXPECT_TRUE(cluster.executed_text(i, "kept"));
        }
    }
}

// More than f: nobody makes anything up. The cluster waits for those who know.
TEST(ConsensusDiskLossRecovery, the_cluster_stops_safely_if_more_than_f_disks_are_lost) {
    for (const std::size_t n : {3UL, 4UL}) {
        TestCluster cluster(losing_shape(n, n == 3 ? FaultModel::crash : FaultModel::byzantine));
        const Members all = up_to(n);
        ASSERT_TRUE(works(cluster, all, "a", 1));
        cluster.lose_disk(1);
        cluster.lose_disk(2);
        const std::size_t since = cluster.history.size();
        EXPECT_FALSE(works(cluster, all, "b", 2, 800));
        for (const std::size_t lost : {1UL, 2UL}) {
            EXPECT_TRUE(cluster.status(lost).amnesiac);
            EXPECT_EQ(statements_of(cluster, lost, since), 0U);
        }
        EXPECT_TRUE(cluster.executed_text(0, "a"));
        cluster.check_agreement();
    }
}

// A1 comes before anything that is sent: the loss of the votes is on the new disk first.
TEST(ConsensusDiskLossRecovery,
     a_replica_that_lost_its_disk_stays_non_voting_across_restarts_until_it_recovers_in_a_later_view) {
    TestCluster cluster(losing_shape(4, FaultModel::byzantine));
    ASSERT_TRUE(works(cluster, up_to(4), "a", 1));
    cluster.replicas[1].auto_persist = false;
    cluster.lose_disk(1);
    cluster.persist_one(1);
    cluster.replicas[1].auto_persist = true;
    cluster.restart(1);
    EXPECT_TRUE(cluster.status(1).amnesiac);
    // And the end of it is in the transaction of the first promise or entry after it.
    ASSERT_TRUE(remember(cluster, up_to(4), {1}));
    cluster.restart(1);
    EXPECT_FALSE(cluster.status(1).amnesiac);
    bool silent = true;
    for (const LogRecord& record : cluster.replicas[1].log) {
        if (const auto* voting = std::get_if<VotingState>(&record)) {
            EXPECT_TRUE(silent || !voting->amnesiac);
            if (silent && !voting->amnesiac) {
                EXPECT_LT(voting->lock.view, LockView(voting->promised)) << "it votes above the view of its lock only";
            }
            silent = voting->amnesiac;
        }
    }
    EXPECT_FALSE(silent);
}

// R3 cries for help for ever, to all or to one, with ever new questions. A leader keeps its view for ten seconds.
std::uint64_t rotations_of_a_flood(const std::vector<std::string>& off, bool to_all) {
    Shape shape = shape_of(off);
    TestCluster cluster(shape);
    const Members three{0, 1, 2};
    for (std::uint64_t i = 0; i < 4'000; ++i) {
        cluster.run(1, three);
        for (const std::size_t member : three) {
            if (to_all || member == (i / 500) % 3) {
                cluster.inject(3, member, Recover{i + 1});
            }
            cluster.inject(
                3, member,
                Heartbeat{cluster.status(member).entered, cluster.status(member).entered, Height(), Height()});
        }
        if (i % 100 == 0) {
            for (const std::size_t member : three) {
                cluster.submit(member, "w" + std::to_string(i), i / 100 + 1);
            }
        }
        cluster.history.clear();
    }
    for (const std::size_t member : three) {
        EXPECT_TRUE(cluster.executed_text(member, "w3000") || !off.empty());
    }
    std::uint64_t views = 0;
    for (const std::size_t member : three) {
        views = std::max(views, cluster.status(member).entered.value);
    }
    return views;
}

TEST(RecoveryRequestRateLimit,
     a_flood_of_disk_loss_recovery_requests_causes_at_most_one_view_change_every_ten_seconds) {
    // 40 s: views 0 to 2 last ten seconds each; view 3 is R3's own, which it loses at once.
    EXPECT_LE(rotations_of_a_flood({}, true), 5U);
    EXPECT_LE(rotations_of_a_flood({}, false), 5U);
    EXPECT_GT(rotations_of_a_flood({"A4-rate"}, true), 20U);
}

// An answer is large: one a second for each peer.
TEST(RecoveryRequestRateLimit, a_peer_that_floods_a_replica_with_recovery_requests_gets_one_response_per_second) {
    TestCluster cluster(shape_of({}));
    cluster.run(10, {0, 1, 2});
    const std::size_t since = cluster.history.size();
    for (std::uint64_t i = 0; i < 300; ++i) {
        cluster.inject(3, 0, Recover{i + 1});
        cluster.tick(0);
    }
    const auto answers =
        std::count_if(cluster.history.begin() + static_cast<std::ptrdiff_t>(since), cluster.history.end(),
                      [](const Packet& packet) { return is<RecoverAck>(packet); });
    EXPECT_GE(answers, 2);
    EXPECT_LE(answers, 4);
}

// ---- Random schedules with lost disks

struct Losses {
    std::size_t traitors = 0;
    std::size_t at_once = 1;
};

void expect_safe_with_losses(std::size_t n, FaultModel model, Losses losses, std::uint64_t seeds) {
    std::uint64_t heights = 0;
    std::uint64_t recovered = 0;
    std::uint64_t lost = 0;
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        Chaos chaos;
        chaos.n = n;
        chaos.fault_model = model;
        chaos.views = 12;
        chaos.traitors = losses.traitors;
        chaos.losses_at_once = losses.at_once;
        chaos.must_recover = losses.traitors + losses.at_once <= Quorum::of(model, n).f;
        const Verdict verdict = run_chaos(chaos, seed);
        ASSERT_TRUE(verdict.safe) << "seed " << seed << ": " << verdict.why;
        ASSERT_TRUE(verdict.live) << "seed " << seed << ": " << verdict.why;
        heights += verdict.height;
        recovered += verdict.recovered;
        lost += verdict.losses;
    }
    EXPECT_GE(heights, 2 * seeds);
    EXPECT_GE(lost, seeds / 2);
    EXPECT_GE(3 * recovered, lost) << "too few came back to prove anything";
    ::testing::Test::RecordProperty("losses", std::to_string(lost));
    ::testing::Test::RecordProperty("recovered", std::to_string(recovered));
}

TEST(RandomConsensusDiskLoss, four_replicas_stay_safe_while_disks_are_lost) {
    expect_safe_with_losses(4, FaultModel::byzantine, {0, 1}, 60);
}
TEST(RandomConsensusDiskLoss, four_replicas_with_a_byzantine_one_stay_safe_while_disks_are_lost) {
    expect_safe_with_losses(4, FaultModel::byzantine, {1, 1}, 20);
}
TEST(RandomConsensusDiskLoss, seven_replicas_with_a_byzantine_one_stay_safe_while_disks_are_lost) {
    expect_safe_with_losses(7, FaultModel::byzantine, {1, 1}, 4);
}
TEST(RandomConsensusDiskLoss, three_replicas_in_crash_mode_stay_safe_while_disks_are_lost) {
    expect_safe_with_losses(3, FaultModel::crash, {0, 1}, 60);
}
TEST(RandomConsensusDiskLoss, five_replicas_in_crash_mode_stay_safe_while_disks_are_lost) {
    expect_safe_with_losses(5, FaultModel::crash, {0, 2}, 30);
}

TEST(RandomConsensusDiskLoss, the_safety_checker_finds_a_violation_if_replicas_may_vote_right_after_losing_their_disk) {
    Chaos chaos;
    chaos.rules_off = {"A2"};
    chaos.must_recover = false;
    chaos.losses_at_once = 1;
    std::uint64_t unsafe = 0;
    for (std::uint64_t seed = 1; seed <= 300 && unsafe == 0; ++seed) {
        unsafe = run_chaos(chaos, seed).safe ? 0 : seed;
    }
    EXPECT_NE(unsafe, 0U);
}

TEST(QueuedDiskLossRecoveryRequest,
     a_replica_drops_a_queued_recovery_request_once_it_detects_that_it_lost_its_own_votes) {
    const auto responses = [](bool becomes_amnesiac) {
        Shape shape;
        shape.traitors = {3};
        TestCluster cluster(shape);
        cluster.inject(3, 1, Recover{1});
        cluster.inject(3, 1, Recover{1});  // The response to this one has to wait for a second.
        if (becomes_amnesiac) {
            cluster.inject(3, 1, Echo{cluster.vote(1, View(5), {Height(1), {}}), {}});
        }
        EXPECT_EQ(cluster.status(1).amnesiac, becomes_amnesiac);
        cluster.run(150);
        return std::ranges::count_if(cluster.sent_by(1), [](const Packet& packet) { return is<RecoverAck>(packet); });
    };
    EXPECT_EQ(responses(false), 2);
    EXPECT_EQ(responses(true), 1);
}

// The missing block could be the last of the epoch, and the replica could have voted in the next one (G8).
TEST(ConsensusCrashModeRecovery, recovery_does_not_complete_while_the_newest_committed_block_is_corrupt) {
    for (const bool has_rule : {true, false}) {
        TestCluster cluster(checkpoint_shape(has_rule ? std::vector<std::string>{} : std::vector<std::string>{"G8-end"},
                                             {}, FaultModel::crash));
        ASSERT_TRUE(write_until(cluster, Height(3), {0, 1, 2}));
        cluster.run(50);
        TestCluster::Replica& replica = cluster.replicas[2];
        replica.base = cluster.status(2).committed;
        cluster.crash(2);
        std::erase_if(replica.log, [&](const LogRecord& record) {
            const auto* stored = std::get_if<BlockRecord>(&record);
            return stored != nullptr && stored->block->id == replica.base.id;
        });
        replica.votes_lost = "the voting state is corrupt";
        cluster.restart(2);
        for (int tick = 0; tick < 6'000; ++tick) {
            cluster.tick_all();
            cluster.deliver([](const Packet& packet) { return !is<Blocks>(packet); });
            cluster.drop([](const Packet& packet) { return is<Blocks>(packet); });
        }
        EXPECT_EQ(cluster.status(2).amnesiac, has_rule);
        cluster.log_damaged(2, {replica.base});
        EXPECT_TRUE(remember(cluster, {0, 1, 2}, {2}));
    }
}

}  // namespace
}  // namespace loyal::consensus::test
