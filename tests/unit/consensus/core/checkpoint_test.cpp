// Checkpoints in headers, stability, divergence (docs/internals/protocol.md S1, S3 to S5, N2, N3).
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/consensus/checkpoint_schedules.h"

namespace loyal::consensus::test::checkpoint {
namespace {

constexpr std::uint64_t step = checkpoint_step;
const Members everybody{0, 1, 2, 3};

std::size_t stable_effects(const TestCluster& cluster, std::size_t replica, Height height) {
    const auto& told = cluster.replicas[replica].stable;
    return static_cast<std::size_t>(std::count_if(
        told.begin(), told.end(), [&](const Stable& stable) { return stable.checkpoint.height == height; }));
}

// ---- S4

TEST(ConsensusCheckpoint, a_checkpoint_header_carries_the_state_root_of_the_previous_checkpoint) {
    TestCluster cluster(checkpoint_shape());
    ASSERT_TRUE(write_until(cluster, Height(4 * step + 1), everybody));
    for (const auto& [height, block] : cluster.replicas[2].executed_ever) {
        const Header& header = block->header;
        if (height.value % step != 0 || height.value < 2 * step) {
            EXPECT_EQ(header.checkpoint, Height(0)) << height.value;
            EXPECT_TRUE(header.checkpoint_root.is_zero()) << height.value;
            continue;
        }
        EXPECT_EQ(header.checkpoint, height.minus(step));
        EXPECT_EQ(header.checkpoint_root, TestCluster::root_of(cluster.replicas[1].digests[height.value - step]));
    }
    for (const std::size_t replica : everybody) {
        EXPECT_EQ(cluster.status(replica).stable_checkpoint, Height(3 * step));
        for (const std::uint64_t checkpoint : {1UL, 2UL, 3UL}) {
            EXPECT_EQ(stable_effects(cluster, replica, Height(checkpoint * step)), 1U) << replica << " " << checkpoint;
        }
        EXPECT_EQ(cluster.replicas[replica].stable.size(), 3U);
    }
}

TEST(ConsensusCheckpoint, headers_carry_no_state_root_if_the_interval_is_zero) {
    Shape shape = checkpoint_shape();
    shape.checkpoint_interval = 0;
    TestCluster cluster(shape);
    ASSERT_TRUE(write_until(cluster, Height(3 * step), everybody));
    for (const auto& [height, block] : cluster.replicas[0].executed_ever) {
        EXPECT_EQ(block->header.checkpoint, Height(0));
    }
    EXPECT_EQ(cluster.status(0).stable_checkpoint, Height(0));
}

TEST(ConsensusCheckpoint, a_restart_restores_the_stable_checkpoint_with_or_without_its_log_record) {
    for (const bool hands_in : {true, false}) {
        TestCluster cluster(checkpoint_shape());
        for (TestCluster::Replica& replica : cluster.replicas) {
            replica.truncates = false;
            replica.knows_stable = hands_in;
        }
        ASSERT_TRUE(write_until(cluster, Height(3 * step + 2), everybody));
        EXPECT_EQ(stable_effects(cluster, 1, Height(2 * step)), 1U);
        cluster.restart(1);
        EXPECT_EQ(cluster.status(1).stable_checkpoint, Height(2 * step)) << hands_in;
        EXPECT_EQ(stable_effects(cluster, 1, Height(2 * step)), 2U) << hands_in;
    }
}

// Seed 214792 of the simulator: with an older log put back, and nothing more to order, it asked for ever for blocks
// that nobody had.
TEST(ConsensusCheckpoint, a_proof_from_a_peer_makes_the_matching_local_checkpoint_stable) {
    TestCluster cluster(checkpoint_shape());
    ASSERT_TRUE(write_until(cluster, Height(2 * step - 1), everybody));
    ASSERT_TRUE(write_until(cluster, Height(2 * step + 1), {0, 1, 2}));
    Blocks answer;
    answer.checkpoint = cluster.newest_checkpoint(0);
    ASSERT_TRUE(answer.checkpoint);
    EXPECT_EQ(answer.checkpoint->root().height, Height(step));
    ASSERT_LT(cluster.status(3).committed.height, Height(2 * step));
    EXPECT_EQ(stable_effects(cluster, 3, Height(step)), 0U);
    ASSERT_TRUE(cluster.inject(0, 3, answer));
    EXPECT_EQ(stable_effects(cluster, 3, Height(step)), 1U);
    EXPECT_TRUE(cluster.status(3).state_lost.empty());
}

TEST(ConsensusCheckpoint, the_cluster_continues_after_all_replicas_restart_with_truncated_logs) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(checkpoint_shape({}, {}, model));
        Members members;
        for (std::size_t i = 0; i < cluster.shape.n; ++i) {
            members.insert(i);
        }
        ASSERT_TRUE(write_until(cluster, Height(3 * step + 3), members));
        for (int round = 0; round < 3; ++round) {
            for (const std::size_t replica : members) {
                cluster.restart(replica);
            }
            cut(cluster);
            ASSERT_TRUE(write_until(cluster, Height((4 + static_cast<std::uint64_t>(round)) * step + 3), members));
        }
        cluster.check_agreement();
        for (const std::size_t replica : members) {
            EXPECT_EQ(cluster.replicas[replica].base.height, Height(5 * step));
            EXPECT_EQ(cluster.status(replica).state_lost, "");
        }
    }
}

// ---- S3

TEST(ConsensusCheckpoint, the_primary_is_not_suspected_while_state_roots_are_being_computed) {
    TestCluster cluster(checkpoint_shape());
    for (TestCluster::Replica& replica : cluster.replicas) {
        replica.auto_root = false;
    }
    ASSERT_TRUE(write_until(cluster, Height(2 * step - 1), everybody));
    for (const std::size_t replica : everybody) {
        cluster.submit(replica, "waits", 5);
    }
    cluster.run(1500);
    for (const std::size_t replica : everybody) {
        EXPECT_EQ(cluster.status(replica).committed.height, Height(2 * step - 1));
        EXPECT_EQ(cluster.status(replica).promised, View(0));
    }
    for (const std::size_t replica : everybody) {
        cluster.root_all(replica);
    }
    EXPECT_TRUE(run_until(cluster, everybody, [&] { return cluster.executed_text(3, "waits"); }));
    EXPECT_EQ(cluster.status(0).entered, View(0));
}

TEST(ConsensusCheckpoint, a_primary_that_never_finishes_computing_its_state_root_is_replaced) {
    TestCluster cluster(checkpoint_shape());
    cluster.replicas[0].auto_root = false;
    ASSERT_TRUE(write_until(cluster, Height(2 * step + 2), everybody));
    EXPECT_GE(cluster.status(1).entered, View(1));
}

TEST(ConsensusCheckpoint, a_backup_holds_a_proposal_until_it_has_computed_its_own_state_root) {
    TestCluster cluster(checkpoint_shape());
    cluster.replicas[1].auto_root = false;
    ASSERT_TRUE(write_until(cluster, Height(2 * step - 1), everybody));
    cluster.deliver();
    cluster.submit(0, "carrier", 5);
    cluster.run(6);  // the others wait for R1's vote, but not for long
    EXPECT_EQ(cluster.status(0).committed.height, Height(2 * step));
    EXPECT_EQ(cluster.status(1).prep.height, Height(2 * step - 1));
    cluster.root_all(1);
    EXPECT_EQ(cluster.status(1).prep.height, Height(2 * step));
    EXPECT_EQ(cluster.status(1).state_lost, "");
}

// ---- N3: what a leader claims of the state

StateRoot wrong_root() {
    return {Height(step), crypto::digest_of("wrong", {})};
}

TEST(ConsensusCheckpoint, a_backup_does_not_vote_for_a_state_root_before_it_has_computed_its_own) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(checkpoint_shape(off, {0}));
            for (TestCluster::Replica& replica : cluster.replicas) {
                replica.auto_root = false;
            }
            for (std::uint64_t height = 1; height < 2 * step; ++height) {
                traitor_proposes(cluster, {});
            }
            EXPECT_EQ(cluster.status(2).committed.height, Height(2 * step - 1));
            traitor_proposes(cluster, wrong_root());
            for (const std::size_t replica : {1UL, 2UL, 3UL}) {
                cluster.root_all(replica);
            }
            // The quorum certified what is not: every correct replica would have to think that it diverged.
            return !cluster.status(1).state_lost.empty() || cluster.status(1).committed.height >= Height(2 * step);
        },
        {"S3-wait"});
}

TEST(ConsensusCheckpoint, backups_reject_a_proposal_whose_state_root_differs_from_their_own) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(checkpoint_shape(off, {0}));
            for (std::uint64_t height = 1; height < 2 * step; ++height) {
                traitor_proposes(cluster, {});
            }
            traitor_proposes(cluster, wrong_root());
            return cluster.status(1).committed.height >= Height(2 * step);
        },
        {"S4-root"});
}

TEST(ConsensusCheckpoint, a_primary_with_a_different_state_root_is_replaced) {
    TestCluster cluster(checkpoint_shape({}, {0}));
    for (std::uint64_t height = 1; height < 2 * step; ++height) {
        traitor_proposes(cluster, {});
    }
    traitor_proposes(cluster, wrong_root());
    const Members honest{1, 2, 3};
    ASSERT_TRUE(write_until(cluster, Height(2 * step + 2), honest));
    EXPECT_GE(cluster.status(1).entered, View(1));
    EXPECT_EQ(cluster.replicas[1].executed_ever.at(Height(2 * step))->header.checkpoint_root,
              TestCluster::root_of(cluster.replicas[1].digests[step]));
}

TEST(ConsensusCheckpoint, a_proposal_that_names_a_checkpoint_at_the_wrong_height_gets_no_vote) {
    for (const std::uint64_t height : {3UL, step, 2 * step}) {
        TestCluster cluster(checkpoint_shape({}, {0}));
        for (std::uint64_t below = 1; below < height; ++below) {
            traitor_proposes(cluster, {});
        }
        // At 2C the one it has to carry is another; below there is none to carry.
        const crypto::Digest root = TestCluster::root_of(cluster.replicas[1].digests[height - 1]);
        traitor_proposes(cluster, {Height(height - 1), root});
        EXPECT_EQ(cluster.status(1).prep.height, Height(height - 1));
        traitor_proposes(cluster, {Height(0), root});
        EXPECT_EQ(cluster.status(1).prep.height, Height(height - 1));
    }
}

// ---- S1

Members without_two(Members members) {
    members.erase(2);
    return members;
}

void expect_diverged(TestCluster& cluster, std::size_t replica) {
    EXPECT_EQ(cluster.status(replica).state_loss, StateLoss::diverged);
    EXPECT_FALSE(cluster.status(replica).halted);
    EXPECT_FALSE(cluster.replicas[replica].core->is_executed(cluster.genesis())) << "would answer reads";
    EXPECT_FALSE(cluster.replicas[replica].fetches.empty());
}

TEST(StateDivergenceRepair,
     a_replica_with_diverged_state_stops_executing_and_rebuilds_from_genesis_if_no_checkpoint_exists) {
    TestCluster cluster(checkpoint_shape());
    ASSERT_TRUE(write_until(cluster, Height(3), everybody));
    const Height before = cluster.status(2).executed;
    cluster.corrupt_state(2);
    ASSERT_TRUE(write_until(cluster, before.plus(2 + cluster.shape.window), {0, 1, 3}));
    cluster.run(50);
    expect_diverged(cluster, 2);
    EXPECT_LE(cluster.status(2).executed, before.plus(1 + cluster.shape.window));
    EXPECT_EQ(cluster.replicas[2].fetches.back().checkpoint, StateRoot{});
    ASSERT_TRUE(cluster.install(2));
    EXPECT_EQ(cluster.status(2).state_lost, "");
    ASSERT_TRUE(write_one(cluster, everybody));
    EXPECT_TRUE(same_state(cluster, 1, 2));
}

TEST(StateDivergenceRepair, a_replica_with_diverged_state_is_repaired_from_the_newest_stable_checkpoint) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(checkpoint_shape({}, {}, model));
        const Members members = model == FaultModel::crash ? Members{0, 1, 2} : everybody;
        ASSERT_TRUE(write_until(cluster, Height(3 * step + 1), members));
        cluster.corrupt_state(2);
        ASSERT_TRUE(write_until(cluster, Height(3 * step + 2 + 2 * cluster.shape.window), members));
        expect_diverged(cluster, 2);
        EXPECT_GE(cluster.replicas[2].fetches.front().checkpoint.height, Height(2 * step));
        EXPECT_EQ(cluster.replicas[2].fetches.front().block.height,
                  cluster.replicas[2].fetches.front().checkpoint.height);
        // It stays away for a while, and what is committed meanwhile is in its log, or in no log any more.
        ASSERT_TRUE(write_until(cluster, Height(8 * step + 3), without_two(members)));
        ASSERT_TRUE(run_until(cluster, members, [&] {
            return cluster.replicas[2].fetches.back().checkpoint.height == Height(7 * step);
        }));
        EXPECT_LT(cluster.status(2).executed, Height(4 * step + 1));
        ASSERT_TRUE(cluster.install(2));
        EXPECT_EQ(cluster.status(2).executed, cluster.status(2).committed.height);
        ASSERT_TRUE(write_one(cluster, members));
        EXPECT_TRUE(same_state(cluster, 1, 2));
        cluster.check_agreement();
    }
}

// Leaked keys of an earlier epoch can certify any header. In the crash fault model the test needs no such keys.
TEST(StateDivergenceRepair,
     a_forged_block_header_from_a_peer_cannot_change_which_checkpoint_a_corrupt_replica_fetches) {
    TestCluster cluster(checkpoint_shape({}, {}, FaultModel::crash));
    TestCluster::Replica& replica = cluster.replicas[2];
    ASSERT_TRUE(write_until(cluster, Height(3 * step + 1), {0, 1, 2}));
    cluster.crash(2);
    std::erase_if(replica.log, [](const LogRecord& record) {
        const auto* logged = std::get_if<BlockRecord>(&record);
        return logged != nullptr && logged->block->header.height.value <= 3 * step;
    });
    const Header& newest = replica.checkpoint_blocks.at(Height(3 * step));
    replica.base = {newest.height, header_id(cluster.membership.context, newest)};  // The state is ahead of the log.
    replica.knows_stable = false;
    replica.lost = "corrupt";
    cluster.restart(2);
    ASSERT_EQ(replica.fetches.back().checkpoint.height, Height(0));
    Blocks forged;
    forged.headers.push_back(newest);
    forged.headers.back().checkpoint = Height(3 * step);
    ASSERT_TRUE(cluster.inject(1, 2, forged));
    EXPECT_EQ(replica.fetches.back().checkpoint.height, Height(0));
    for (const std::uint64_t height : {2 * step, 3 * step}) {
        Blocks genuine;
        genuine.headers.push_back(replica.checkpoint_blocks.at(Height(height)));
        ASSERT_TRUE(cluster.inject(1, 2, genuine));
    }
    EXPECT_EQ(replica.fetches.back().checkpoint.height, Height(2 * step));
}

TEST(StateDivergenceRepair, a_wrong_state_root_is_detected_before_and_after_its_header_commits) {
    for (const bool late : {false, true}) {
        TestCluster cluster(checkpoint_shape());
        cluster.replicas[3].wrong_roots = true;
        cluster.replicas[3].auto_root = !late;
        ASSERT_TRUE(write_until(cluster, Height(2 * step + 1), everybody));
        if (late) {
            EXPECT_EQ(cluster.status(3).state_lost, "");
            cluster.root_all(3);
        }
        expect_diverged(cluster, 3);
        EXPECT_EQ(cluster.replicas[3].fetches.back().checkpoint,
                  (StateRoot{Height(step), TestCluster::root_of(cluster.replicas[0].digests[step])}));
        EXPECT_EQ(stable_effects(cluster, 3, Height(step)), 0U) << "it must not forget what it repairs itself from";
        cluster.replicas[3].wrong_roots = false;
        cluster.replicas[3].auto_root = true;
        ASSERT_TRUE(cluster.install(3));
        ASSERT_TRUE(write_until(cluster, Height(3 * step + 1), everybody));
        EXPECT_EQ(cluster.status(3).state_lost, "");
        EXPECT_EQ(stable_effects(cluster, 3, Height(2 * step)), 1U);
    }
}

TEST(StateDivergenceRepair, a_primary_that_lost_its_state_gives_up_its_view_immediately) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        TestCluster cluster(checkpoint_shape({}, {}, model));
        const Members members = model == FaultModel::crash ? Members{0, 1, 2} : everybody;
        ASSERT_TRUE(write_until(cluster, Height(3), members));
        ASSERT_TRUE(cluster.status(0).is_primary);
        cluster.lose_state(0, "a record is damaged");
        EXPECT_FALSE(cluster.status(0).is_primary);
        EXPECT_EQ(cluster.status(0).promised, View(1));
        ASSERT_TRUE(write_one(cluster, members));
        EXPECT_NE(primary_of(cluster.status(1).entered, cluster.shape.n), ReplicaIndex(0));
        EXPECT_EQ(cluster.replicas[0].fetches.size(), 1U);
    }
}

}  // namespace
}  // namespace loyal::consensus::test::checkpoint
