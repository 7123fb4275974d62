// Pitfalls of crashes and restarts (docs/internals/protocol/pitfalls.md: 2, 7, 9, 25).
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {
namespace {

// 2. R1 promises view 3 and dies; if the promise is gone and its VIEW-CHANGE is not, it helps to commit b in view 0 and
// to start view 3 without b.
TEST(DurableViewChangePitfall2, a_view_change_is_durable_before_it_is_sent) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            cluster.replicas[1].auto_persist = false;
            const auto r2_knows = [&](View view) {
                cluster.inject(3, 1,
                               cluster.view_change(3, view, genesis_lock_of(cluster), {View(0), cluster.genesis()}));
                cluster.inject(3, 2,
                               cluster.view_change(3, view, genesis_lock_of(cluster), {View(0), cluster.genesis()}));
            };
            r2_knows(View(3));
            time_out(cluster, 2);
            for (int i = 0; i < 3000 && cluster.status(2).promised < View(3); ++i) {
                cluster.tick(1);
                cluster.tick(2);
                cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && among(packet, {1, 2}); });
            }
            const std::optional<ViewChange> said = cluster.last_view_change(1);
            cluster.replicas[1].auto_persist = true;
            cluster.restart(1);
            cut(cluster);
            commit_at_r0_only(cluster);
            promise(cluster, {2}, View(3));
            if (said && said->new_view == View(3)) {
                EXPECT_TRUE(cluster.executed_text(0, "b"));
                const NewView late = cluster.new_view(
                    3, View(3),
                    {*said, *cluster.last_view_change(2),
                     cluster.view_change(3, View(3), genesis_lock_of(cluster), {View(0), cluster.genesis()})},
                    genesis_lock_of(cluster));
                cluster.inject(3, 1, late);
                cluster.inject(3, 2, late);
                const BlockPtr x = cluster.block(3, View(3), cluster.genesis(), Hlc(), "x");
                cluster.inject(3, 1, Propose{x, Height()});
                cluster.inject(3, 2, Propose{x, Height()});
                settle(cluster, {1, 2});
            } else {
                go_on_without(cluster, {1, 2}, View(3), "x");
            }
            cluster.check_agreement();
            return false;
        },
        {"V2", "A1-echo"});  // R1 would see its own VIEW-CHANGE in the NEWVIEW, and know what it lost
}

TEST(DurableViewChangePitfall2, a_replica_that_left_a_view_does_not_vote_in_it_after_a_restart) {
    TestCluster cluster(shape_of({}));
    time_out(cluster, 1);
    const ViewChange said = *cluster.last_view_change(1);
    cluster.restart(1);
    EXPECT_EQ(cluster.status(1).promised, View(1));
    EXPECT_EQ(encode_view_change(*cluster.last_view_change(1)), encode_view_change(said));
    cut(cluster);
    commit_at_r0_only(cluster);
    EXPECT_TRUE(votes_of(cluster, 1, View(0)).empty()) << "voted in a view that it promised to leave";
    EXPECT_EQ(cluster.status(0).committed.height, Height(0));
}

// 7. R0 proposes, dies before its own write, and comes back.
TEST(PrimaryRestartPitfall7, a_primary_that_restarts_never_proposes_in_the_same_view) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            cluster.replicas[0].auto_persist = false;
            propose_to(cluster, 0, {1}, "b");
            EXPECT_EQ(cluster.status(1).prep.height, Height(1));
            cluster.replicas[0].auto_persist = true;
            cluster.restart(0);
            cut(cluster);
            propose_to(cluster, 0, {1, 2}, "other", 2);
            for (const Accuse& accuse : cluster.replicas[1].accusations) {
                if (accuse.evidence.culprit == ReplicaIndex(0)) {
                    return true;  // an honest replica convicted
                }
            }
            return cluster.status(0).promised == View(0);
        },
        {"D3"});
}

// The PROPOSE waits for the record that the replica leads, and so must a response to a FETCH.
TEST(PrimaryRestartPitfall7,
     peers_cannot_fetch_the_proposal_of_a_new_primary_until_it_has_persisted_that_it_is_primary) {
    TestCluster cluster(shape_of({}));
    time_out(cluster, 1);
    time_out(cluster, 2);
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && packet.to == ReplicaIndex(0); });
    cluster.replicas[1].auto_persist = false;
    cluster.deliver([](const Packet& packet) { return is<ViewChange>(packet) && packet.to == ReplicaIndex(1); });
    cluster.submit(1, "x");
    const BlockRef proposed = cluster.status(1).prep;
    ASSERT_EQ(proposed.height, Height(1));
    const auto blocks_served = [&] {
        cluster.inject(2, 1,
                       Fetch{Fetch::What::committed, Height(1), {}, limits::fetch_blocks_max, limits::fetch_bytes_max});
        cluster.inject(0, 1, Fetch{Fetch::What::by_id, Height(), {proposed.id}});
        return std::ranges::count_if(cluster.sent_by(1), [](const Packet& packet) {
            return is<Blocks>(packet) && !std::get<Blocks>(packet.message).blocks.empty();
        });
    };
    EXPECT_EQ(blocks_served(), 0);
    cluster.persist_one(1);
    EXPECT_EQ(blocks_served(), 2);
}

// A read of this replica may be answered, and with what it has executed.
std::optional<Height> answer(const TestCluster& cluster, std::size_t replica) {
    const Core& core = *cluster.replicas[replica].core;
    if (!core.is_executed(core.read_target().block)) {
        return std::nullopt;
    }
    return core.status().executed;
}

// 9. R0 executed b and answered; with R3's echo the client has its f+1 replies. R3 then tells a reader the old state.
bool stale_read(const TestCluster& cluster) {
    EXPECT_TRUE(cluster.executed_text(0, "b"));
    std::size_t old_answers = 1;  // R3's lie
    for (const std::size_t replica : {1UL, 2UL}) {
        const auto seen = answer(cluster, replica);
        old_answers += seen && seen->value == 0 ? 1 : 0;
    }
    return old_answers >= cluster.membership.quorum().q;
}

TEST(StaleReadPitfall9, a_read_waits_until_the_locked_block_is_executed) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            commit_at_r0_only(cluster);
            return stale_read(cluster);
        },
        {"R2"});
}

TEST(StaleReadPitfall9, reads_see_committed_writes_when_replicas_restart_right_after_a_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            commit_at_r0_only(cluster);
            promise(cluster, {1, 2}, View(1));
            cluster.deliver([](const Packet& packet) { return is<NewView>(packet) && among(packet, {1, 2}); });
            EXPECT_EQ(cluster.status(1).entered, View(1));
            EXPECT_EQ(cluster.status(2).entered, View(1));
            EXPECT_FALSE(stale_read(cluster));
            cluster.restart(1);
            cluster.restart(2);
            cut(cluster);
            return stale_read(cluster);
        },
        {"base-durable", "R2-vote"});
}

// 25. R1 leads view 1 and dies after its NEWVIEW left; the next one would name another set.
TEST(DuplicateNewViewPitfall25, a_primary_never_sends_two_new_view_messages_for_one_view) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            time_out(cluster, 1);
            time_out(cluster, 2);
            cluster.deliver(
                [](const Packet& packet) { return is<ViewChange>(packet) && packet.to == ReplicaIndex(0); });
            EXPECT_EQ(cluster.status(0).promised, View(1));
            cluster.replicas[1].auto_persist = false;
            cluster.deliver(
                [](const Packet& packet) { return is<ViewChange>(packet) && packet.to == ReplicaIndex(1); });
            cluster.replicas[1].auto_persist = true;
            cluster.restart(1);
            cut(cluster);
            const auto lie = cluster.view_change(3, View(1), genesis_lock_of(cluster), {View(0), cluster.genesis()});
            cluster.inject(3, 1, lie);
            cluster.inject(2, 1, *cluster.last_view_change(2));
            std::set<Bytes> contents;
            for (const Packet& packet : cluster.history) {
                if (const auto* sent = std::get_if<NewView>(&packet.message); sent && sent->view == View(1)) {
                    contents.insert(new_view_content(*sent));
                }
            }
            EXPECT_FALSE(contents.empty());
            return contents.size() > 1;
        },
        {"D3"});
}

// The same, with the first NEWVIEW on the disk: it may be handed on, never replaced, and the leader asks for the next
// view.
TEST(DuplicateNewViewPitfall25, a_primary_that_restarts_in_its_view_requests_the_next_view) {
    TestCluster cluster(shape_of({}));
    promise(cluster, {0, 1, 2}, View(1));
    cluster.deliver();
    EXPECT_EQ(cluster.status(1).entered, View(1));
    cut(cluster);
    const std::size_t before = cluster.history.size();
    cluster.restart(1);
    cluster.submit(1, "x");
    cluster.tick(1, 30);
    EXPECT_EQ(cluster.status(1).promised, View(2));
    for (std::size_t i = before; i < cluster.history.size(); ++i) {
        EXPECT_FALSE(is<Propose>(cluster.history[i]));
        EXPECT_FALSE(is<NewView>(cluster.history[i]));
    }
}

}  // namespace
}  // namespace loyal::consensus::test
