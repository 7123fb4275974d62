#include "replica/node/peer_reports.h"

#include <gtest/gtest.h>

#include "tests/unit/replica/node/node_world.h"

namespace loyal::replica {
namespace {

using consensus::Heartbeat;
using consensus::Part;
using consensus::Setting;
using test::replica;
using test::World;

std::vector<std::vector<Setting>> revisions(std::vector<std::uint64_t> of_each) {
    std::vector<std::vector<Setting>> all;
    for (const std::uint64_t value : of_each) {
        all.push_back({{"window", 8}, {"history_revisions", value}});
    }
    return all;
}

// A write at `node` is executed there.
bool writes(World& world, std::size_t node, std::uint64_t seq) {
    const std::uint64_t before = world.nodes[node]->counters().operations_executed;
    for (std::size_t i = 0; i < world.nodes.size(); ++i) {
        world.nodes[i]->client_connected(100 + i, world.cluster.client);
        world.nodes[i]->client_envelope(100 + i, world.cluster.verified_envelope(seq));
    }
    world.settle();
    return world.nodes[node]->counters().operations_executed > before;
}

TEST(PeerStatusAndSettings, replicas_with_equal_settings_report_a_working_quorum) {
    World world(4, consensus::FaultModel::byzantine, {}, revisions({100'000, 100'000, 100'000, 100'000}));
    world.link_all();
    EXPECT_TRUE(world.nodes[1]->peers_view().apart_ms) << "not before it has heard of them";
    world.tick(60);
    for (const auto& node : world.nodes) {
        const PeersView view = node->peers_view();
        EXPECT_EQ(view.circle, 0b1111U);
        EXPECT_FALSE(view.apart_ms);
        EXPECT_EQ(view.statuses[node == world.nodes[0] ? 1 : 0].part, Part::full);
    }
}

TEST(PeerStatusAndSettings, a_reconnected_peer_is_not_listed_as_working_until_it_reports_that_it_is_voting) {
    World world(4);
    world.link_all();
    world.tick(60);
    world.nodes[1]->peer_down(replica(0));
    world.nodes[1]->peer_up(replica(0));
    EXPECT_EQ(world.nodes[1]->peers_view().circle, 0b1110U);
    world.tick(60);
    EXPECT_EQ(world.nodes[1]->peers_view().circle, 0b1111U);
}

TEST(PeerStatusAndSettings, a_peer_with_different_settings_is_refused_and_the_others_continue) {
    World world(4, consensus::FaultModel::byzantine, {}, revisions({100'000, 100'000, 1'000, 100'000}));
    world.link_all();
    EXPECT_EQ(world.nodes[0]->peers_view().statuses[2].refused,
              "replica 2 has history_revisions 1000, this replica has 100000");
    EXPECT_EQ(world.nodes[2]->peers_view().statuses[3].refused,
              "replica 3 has history_revisions 100000, this replica has 1000");
    EXPECT_EQ(world.nodes[0]->peers_view().statuses[3].refused, "");
    EXPECT_TRUE(writes(world, 0, 1));
    EXPECT_FALSE(writes(world, 2, 2)) << "it would compute another state";
    world.tick(60);
    EXPECT_EQ(world.nodes[0]->peers_view().circle, 0b1011U);
    EXPECT_TRUE(world.nodes[2]->peers_view().apart_ms);
}

TEST(PeerStatusAndSettings, settings_split_two_against_two_are_reported_as_no_quorum) {
    World world(4, consensus::FaultModel::byzantine, {}, revisions({1'000, 1'000, 2'000, 2'000}));
    world.link_all();
    EXPECT_FALSE(writes(world, 0, 1));
    world.tick(60);
    for (const auto& node : world.nodes) {
        EXPECT_GE(node->peers_view().apart_ms.value_or(0), 500U);
    }
}

// A traitor that leads and does everything right could otherwise have the whole cluster called unhealthy.
TEST(PeerStatusAndSettings, a_working_primary_that_claims_to_be_inactive_cannot_make_its_peers_report_quorum_loss) {
    World world(4);
    const faults::FaultContext context{world.cluster.membership, replica(0), *world.cluster.signers[0], 1, {}};
    const faults::Fault fault = faults::parse_fault("byzantine play-dead").value();
    world.nodes[0]->set_fault(faults::make_fault(fault, context).value());
    world.link_all();
    EXPECT_TRUE(writes(world, 1, 1));
    world.tick(60);
    for (std::size_t i = 1; i < 4; ++i) {
        EXPECT_EQ(world.nodes[i]->state().primary, replica(0));
        EXPECT_EQ(world.nodes[i]->peers_view().statuses[0].part, Part::none);
        EXPECT_EQ(world.nodes[i]->peers_view().circle, 0b1111U);
        EXPECT_FALSE(world.nodes[i]->peers_view().apart_ms);
    }
}

TEST(PeerStatusAndSettings, a_peer_whose_log_disk_is_full_is_reported_as_not_voting_even_in_an_idle_cluster) {
    World world(4);
    world.link_all();
    world.tick(60);
    world.nodes[2]->log_waits(true);
    world.tick(60);
    EXPECT_EQ(world.nodes[1]->peers_view().circle, 0b1011U);
    EXPECT_EQ(world.nodes[1]->peers_view().statuses[2].part, Part::none);
    world.nodes[3]->log_waits(true);
    world.tick(60);
    EXPECT_TRUE(world.nodes[1]->peers_view().apart_ms);
    world.nodes[3]->log_waits(false);
    world.tick(60);
    EXPECT_FALSE(world.nodes[1]->peers_view().apart_ms);
}

TEST(PeerStatusAndSettings, an_old_release_that_sends_no_settings_is_accepted) {
    auto settings = revisions({1'000, 1'000, 1'000, 1'000});
    settings[2].clear();
    World world(4, consensus::FaultModel::byzantine, {}, settings);
    world.link_all();
    EXPECT_EQ(world.nodes[0]->peers_view().statuses[2].refused, "");
    EXPECT_TRUE(writes(world, 2, 1));
}

struct Alone {
    explicit Alone(std::vector<Setting> settings = {{"window", 8}}, std::vector<Setting> timers = {},
                   std::uint8_t directory_version = consensus::feature_version_newest) {
        NodeOptions options;
        options.core.upgrade.directory_version = directory_version;
        options.core.self = replica(1);
        options.settings = std::move(settings);
        options.timers = std::move(timers);
        state = std::make_unique<NodeState>(std::move(options), cluster.membership);
        words = std::make_unique<PeerReports>(*state);
    }
    bool hear(std::size_t from, const consensus::PeerMessage& message) {
        return words->take(replica(from), message, now_ms);
    }
    Heartbeat fill_heartbeat(bool serving = true, bool refuses_writes = false) {
        Heartbeat own;
        words->fill_heartbeat(own, serving, refuses_writes, now_ms);
        return own;
    }
    [[nodiscard]] PeerStatus of(std::size_t peer) const { return words->view(now_ms).statuses[peer]; }

    test::Cluster cluster{4};
    std::unique_ptr<NodeState> state;
    std::unique_ptr<PeerReports> words;
    std::uint64_t now_ms = 10'000;
};

constexpr std::uint8_t newest = consensus::feature_version_newest;

Heartbeat heartbeat_of(std::uint8_t feature_version) {
    Heartbeat heartbeat;
    heartbeat.version_report = feature_version;
    return heartbeat;
}

TEST(PeerStatusAndSettings, a_refused_peer_is_accepted_after_it_corrects_its_settings_or_reconnects) {
    Alone alone;
    const consensus::Echo wrong{std::nullopt, std::nullopt, {{"window", 4}}};
    const consensus::Echo right{std::nullopt, std::nullopt, {{"window", 8}}};
    EXPECT_TRUE(alone.hear(2, heartbeat_of(newest)));
    EXPECT_TRUE(alone.hear(2, wrong)) << "it may hold a vote that this replica forgot";
    EXPECT_FALSE(alone.hear(2, heartbeat_of(newest)));
    EXPECT_EQ(alone.fill_heartbeat().hears & consensus::bit_of(2), 0U);
    EXPECT_TRUE(alone.hear(3, heartbeat_of(newest))) << "nobody else is cut off by it";
    EXPECT_TRUE(alone.hear(2, right));
    EXPECT_TRUE(alone.hear(2, heartbeat_of(newest)));
    EXPECT_TRUE(alone.hear(2, wrong));
    alone.words->link_up(replica(2));
    EXPECT_TRUE(alone.hear(2, heartbeat_of(newest)));
}

TEST(PeerStatusAndSettings, a_settings_mismatch_message_lists_every_differing_setting_and_omits_unknown_ones) {
    Alone alone({{"window", 8}, {"history_revisions", 100}, {"more", 1}}, {{"heartbeat_ms", 50}});
    EXPECT_TRUE(alone.hear(
        0, consensus::Echo{std::nullopt,
                           std::nullopt,
                           {{"window", 4}, {"history_revisions", 200}, {"heartbeat_ms", 500}, {"\x1B[2J", 7}}}));
    EXPECT_EQ(alone.of(0).refused, "replica 0 has window 4 and history_revisions 200, this replica has 8 and 100");
    EXPECT_EQ(alone.of(0).unlike, "replica 0 has heartbeat_ms 500, this replica has 50");
}

TEST(PeerStatusAndSettings, a_peer_is_refused_while_its_latest_heartbeat_reports_a_feature_version_below_10) {
    Alone alone;
    for (const std::uint8_t version : {std::uint8_t{0}, consensus::feature_version_lease_time}) {
        EXPECT_FALSE(alone.hear(0, heartbeat_of(version)));
        EXPECT_FALSE(alone.hear(0, consensus::Recover{1}));
        EXPECT_EQ(alone.fill_heartbeat().hears & consensus::bit_of(0), 0U);
        EXPECT_EQ(alone.of(0).refused, "replica 0 reports a feature version below 10");
        EXPECT_TRUE(alone.of(0).must_upgrade);
        EXPECT_TRUE(alone.hear(0, heartbeat_of(consensus::feature_version_oldest_made)));
        EXPECT_TRUE(alone.hear(0, consensus::Recover{1}));
        EXPECT_EQ(alone.of(0).refused, "");
        EXPECT_FALSE(alone.of(0).must_upgrade);
    }
}

TEST(PeerStatusAndSettings, a_held_replica_of_the_previous_release_is_accepted_only_by_an_activated_cluster) {
    constexpr std::uint8_t held_version = consensus::feature_version_oldest_of_previous_release;
    Alone activated({}, {}, consensus::feature_version_oldest_made);
    EXPECT_TRUE(activated.hear(0, heartbeat_of(held_version)));
    EXPECT_FALSE(activated.hear(0, heartbeat_of(held_version - 1)));
    Alone upgraded({}, {}, held_version);
    EXPECT_FALSE(upgraded.hear(0, heartbeat_of(held_version)));
    EXPECT_TRUE(upgraded.hear(0, heartbeat_of(consensus::feature_version_oldest_made)));
}

TEST(PeerStatusAndSettings, a_non_voter_accepts_heartbeats_that_hold_only_a_height) {
    const test::Cluster cluster{4};
    NodeOptions options;
    options.core.self = replica(4);
    const NodeState state(std::move(options), cluster.membership);
    PeerReports reports(state);
    EXPECT_TRUE(reports.take(replica(0), Heartbeat(), 10'000));
}

TEST(PeerStatusAndSettings, a_peer_with_different_timer_settings_is_still_accepted) {
    Alone alone({{"window", 8}}, {{"tenure_ms", 0}});
    EXPECT_TRUE(alone.hear(0, consensus::Echo{std::nullopt, std::nullopt, {{"window", 8}, {"tenure_ms", 9}}}));
    EXPECT_TRUE(alone.hear(0, heartbeat_of(newest)));
    EXPECT_EQ(alone.of(0).refused, "");
    EXPECT_EQ(alone.of(0).unlike, "replica 0 has tenure_ms 9, this replica has 0");
}

TEST(PeerStatusAndSettings, a_heartbeat_reports_reachable_peers_and_participation) {
    Alone alone;
    EXPECT_EQ(alone.fill_heartbeat().hears, 0U);
    EXPECT_TRUE(alone.hear(0, heartbeat_of(newest)));
    EXPECT_TRUE(alone.hear(3, heartbeat_of(newest)));
    EXPECT_EQ(alone.fill_heartbeat().hears, 0b1001U);
    EXPECT_EQ(alone.fill_heartbeat().part, static_cast<std::uint32_t>(Part::full));
    EXPECT_EQ(alone.fill_heartbeat(true, true).part, static_cast<std::uint32_t>(Part::refuses_writes));
    EXPECT_EQ(alone.fill_heartbeat(false, true).part, static_cast<std::uint32_t>(Part::none));
    alone.now_ms += 60'000;
    EXPECT_TRUE(alone.of(0).silent);
    EXPECT_EQ(alone.fill_heartbeat().hears, 0U);
}

TEST(PeerStatusAndSettings, a_replica_far_behind_f_plus_one_peers_reports_not_participating) {
    Alone alone;
    Heartbeat ahead = heartbeat_of(newest);
    ahead.committed = consensus::Height(1'000);
    EXPECT_TRUE(alone.hear(0, ahead));
    EXPECT_EQ(alone.fill_heartbeat().part, static_cast<std::uint32_t>(Part::full)) << "one may lie";
    EXPECT_TRUE(alone.hear(2, ahead));
    EXPECT_EQ(alone.fill_heartbeat().part, static_cast<std::uint32_t>(Part::none));
}

Heartbeat beat(Part part) {
    Heartbeat heartbeat = heartbeat_of(newest);
    heartbeat.hears = 0b1111;
    heartbeat.part = static_cast<std::uint32_t>(part);
    return heartbeat;
}

TEST(PeerStatusAndSettings, a_peer_is_reported_as_having_lost_its_votes_only_while_it_sends_recovery_requests) {
    Alone alone;
    EXPECT_TRUE(alone.hear(0, consensus::Recover{1}));
    EXPECT_TRUE(alone.of(0).amnesiac);
    EXPECT_FALSE(alone.of(2).amnesiac);
    alone.now_ms += 60'000;
    EXPECT_FALSE(alone.of(0).amnesiac);
}

TEST(PeerStatusAndSettings, the_list_of_working_replicas_stays_empty_during_startup_unless_all_peers_have_reported) {
    const auto circle_at = [](std::uint64_t now_ms, std::initializer_list<std::size_t> peers) {
        Alone alone;
        alone.now_ms = now_ms;
        for (const std::size_t peer : peers) {
            EXPECT_TRUE(alone.hear(peer, beat(Part::full)));
        }
        (void)alone.fill_heartbeat();
        EXPECT_FALSE(alone.words->view(now_ms).apart_ms);
        return alone.words->view(now_ms).circle;
    };
    EXPECT_EQ(circle_at(100, {0, 2}), 0U);
    EXPECT_EQ(circle_at(100, {0, 2, 3}), 0b1111U);
    EXPECT_EQ(circle_at(10'000, {0, 2}), 0b0111U);
}

// One that halted compares clocks for ever.
TEST(PeerStatusAndSettings, a_peer_that_sends_clock_probes_but_no_heartbeats_is_reported_as_silent) {
    Alone alone;
    for (const std::size_t peer : {0U, 2U, 3U}) {
        EXPECT_TRUE(alone.hear(peer, beat(Part::refuses_writes)));
    }
    (void)alone.fill_heartbeat();
    EXPECT_EQ(alone.words->view(alone.now_ms).circle, 0b1111U);
    EXPECT_EQ(alone.of(3).part, Part::refuses_writes);
    for (int second = 0; second < 5; ++second) {
        alone.now_ms += 1'000;
        EXPECT_TRUE(alone.hear(0, beat(Part::full)));
        EXPECT_TRUE(alone.hear(2, beat(Part::full)));
        EXPECT_TRUE(alone.hear(3, consensus::ClockProbe()));
        (void)alone.fill_heartbeat();
    }
    EXPECT_EQ(alone.words->view(alone.now_ms).circle, 0b0111U);
    EXPECT_TRUE(alone.of(3).silent);
    EXPECT_EQ(alone.of(3).part, Part::unknown);
}

// Then its vote is needed, and it says that there is none: no status may promise that a write commits.
TEST(PeerStatusAndSettings, quorum_loss_is_reported_for_a_non_voting_primary_only_if_its_vote_is_needed) {
    Alone alone;
    EXPECT_TRUE(alone.hear(0, beat(Part::none)));
    EXPECT_TRUE(alone.hear(2, beat(Part::full)));
    (void)alone.fill_heartbeat();
    EXPECT_TRUE(alone.words->view(alone.now_ms).apart_ms);
    EXPECT_TRUE(alone.hear(3, beat(Part::full)));
    (void)alone.fill_heartbeat();
    EXPECT_FALSE(alone.words->view(alone.now_ms).apart_ms);
}

TEST(PeerStatusAndSettings, an_outage_is_timed_from_the_loss_of_the_quorum) {
    Alone alone;
    EXPECT_TRUE(alone.hear(0, beat(Part::full)));
    EXPECT_TRUE(alone.hear(2, beat(Part::full)));
    (void)alone.fill_heartbeat();
    EXPECT_FALSE(alone.words->view(alone.now_ms).apart_ms);
    EXPECT_TRUE(alone.hear(2, beat(Part::none)));
    (void)alone.fill_heartbeat();
    EXPECT_EQ(alone.words->view(alone.now_ms + 700).apart_ms, 700U);
    EXPECT_EQ(alone.words->view(alone.now_ms).circle, 0b0111U) << "the last one";
    EXPECT_TRUE(alone.hear(2, beat(Part::full)));
    (void)alone.fill_heartbeat();
    EXPECT_FALSE(alone.words->view(alone.now_ms).apart_ms);
}

}  // namespace
}  // namespace loyal::replica
