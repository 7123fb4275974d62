// Rule C8: replicas with disk space refuse writes while too many others have none.
#include <gtest/gtest.h>

#include "tests/unit/replica/node/node_world.h"

namespace loyal::replica {
namespace {

class FullDisks : public testing::Test {
 protected:
    static constexpr LinkId link = 10;

    explicit FullDisks(std::size_t n = 4, consensus::FaultModel model = consensus::FaultModel::byzantine)
        : world(n, model) {
        for (const auto& node : world.nodes) {
            node->client_connected(link, world.cluster.client);
        }
    }

    void fill(std::initializer_list<std::size_t> nodes) {
        for (const std::size_t node : nodes) {
            world.nodes[node]->refuse_writes(wire::RefusalCode::disk_full, true);
        }
        world.tick(100);
    }
    // Sends a write to one replica, and returns true if the primary has executed it a moment later.
    bool commits(std::size_t node, bool needs_no_disk_space = false) {
        const std::uint64_t before = executed();
        world.nodes[node]->client_envelope(link, world.cluster.verified_envelope(++seq));
        kvstore::AdmissionResult result;
        result.needs_no_disk_space = needs_no_disk_space;
        world.nodes[node]->admitted(link, std::move(world.ports[node].admits.back().envelope), result);
        world.ports[node].admits.pop_back();
        world.tick(50);
        return executed() > before;
    }
    [[nodiscard]] std::uint64_t executed() const { return world.nodes[0]->counters().operations_executed; }
    // Gives one replica a heartbeat in which replica 3 falsely claims a full disk.
    void lie_to(std::size_t node) {
        consensus::Heartbeat beat;
        for (const auto& [from, message] : world.history) {
            if (const auto* real = std::get_if<consensus::Heartbeat>(&message); real != nullptr && from.value == 3) {
                beat = *real;
            }
        }
        beat.part = static_cast<std::uint32_t>(consensus::Part::refuses_writes);
        world.nodes[node]->peer_message(test::replica(3), *world.cluster.verifier->verify(beat, test::replica(3)));
    }

    test::World world;
    std::uint64_t seq = 0;
};

TEST_F(FullDisks, replicas_with_space_refuse_puts_and_commit_deletes_while_two_of_four_are_full) {
    fill({1, 2});
    for (const std::size_t node : {0U, 3U}) {
        EXPECT_FALSE(commits(node));
        ASSERT_EQ(world.ports[node].told_to<wire::Refusal>(link).size(), 2U) << "announced, and for the envelope";
        EXPECT_EQ(world.ports[node].told_to<wire::Refusal>(link).back().nonce, seq);
        const auto greeting = std::get<wire::Refusal>(world.nodes[node]->client_greeting().back());
        EXPECT_EQ(greeting.code, wire::RefusalCode::disk_full);
        EXPECT_TRUE(greeting.takes_deletes);
    }
    EXPECT_TRUE(commits(0, true));
    world.tick(1'000);
    EXPECT_EQ(executed(), 1U);
    EXPECT_EQ(world.nodes[0]->state().view, consensus::View(0));
}

TEST_F(FullDisks, writes_resume_when_one_of_the_two_has_space_again) {
    fill({1, 2});
    ASSERT_FALSE(commits(0));
    world.nodes[2]->refuse_writes(std::nullopt);
    world.tick(100);
    EXPECT_EQ(world.nodes[0]->client_greeting().size(), 1U);
    EXPECT_TRUE(commits(0));
}

TEST_F(FullDisks, a_replica_that_is_too_full_to_vote_counts) {
    world.nodes[1]->log_waits(true);
    fill({2});
    EXPECT_TRUE(commits(0)) << "a replica that merely does not vote";
    fill({1});
    EXPECT_FALSE(commits(0));
}

TEST_F(FullDisks, the_report_of_a_silent_peer_expires) {
    fill({1, 2});
    ASSERT_FALSE(commits(0));
    world.disconnected[2] = true;
    world.tick(300);
    EXPECT_TRUE(commits(0));
}

TEST_F(FullDisks, the_primary_orders_a_relay_although_a_peer_has_lied_to_it_about_a_full_disk) {
    fill({1});
    world.disconnected[3] = true;
    lie_to(0);
    world.tick(10);
    ASSERT_FALSE(commits(0));
    EXPECT_TRUE(commits(2));
    EXPECT_EQ(world.nodes[2]->state().view, consensus::View(0));
}

class FullDisksOfSeven : public FullDisks {
 protected:
    FullDisksOfSeven() : FullDisks(7) {}
};

TEST_F(FullDisksOfSeven, the_claims_of_f_replicas_stop_no_write) {
    fill({5, 6});
    EXPECT_TRUE(commits(0));
    EXPECT_TRUE(world.ports[0].told_to<wire::Refusal>(link).empty());
    fill({4});
    EXPECT_FALSE(commits(0));
}

class FullDisksInCrashModel : public FullDisks {
 protected:
    FullDisksInCrashModel() : FullDisks(3, consensus::FaultModel::crash) {}
};

TEST_F(FullDisksInCrashModel, the_primary_refuses_puts_once_a_majority_is_full) {
    fill({1});
    EXPECT_TRUE(commits(0));
    fill({2});
    EXPECT_FALSE(commits(0));
    EXPECT_TRUE(commits(0, true));
}

}  // namespace
}  // namespace loyal::replica
