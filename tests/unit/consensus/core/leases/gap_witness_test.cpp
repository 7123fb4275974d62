// The marks that decide how much of the time between two blocks counts for leases at feature version 8 (rule H8).
#include <gtest/gtest.h>

#include "consensus/core/leases/gap_witness.h"
#include "consensus/gap_mark.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test {
namespace {

// A cluster whose state defers each block by 12 s, or with `defers` false, needs one every second.
struct GapCluster : TimedCluster {
    static Shape shape_for(bool defers, const std::vector<std::string>& rules_off, FaultModel model) {
        Shape shape;
        shape.rules_off = rules_off;
        shape.feature_version = feature_version_lease_time;
        shape.fault_model = model;
        shape.n = model == FaultModel::crash ? 3 : 4;
        shape.tune = [](Options& options) { options.tenure_ms = 0; };
        shape.due = [defers](const Header& header) {
            const std::uint64_t at_ms = header.hlc.wall_ms();
            return std::optional(defers ? marked(at_ms + 12'000, GapMark::witnessed) : Hlc(at_ms + 1'000, 0));
        };
        return shape;
    }
    explicit GapCluster(bool defers, const std::vector<std::string>& rules_off = {},
                        FaultModel model = FaultModel::byzantine)
        : TimedCluster(shape_for(defers, rules_off, model)) {
        reports_calm = true;
        run(defers ? 50'000 : 4'000);  // Gaps are shorter after a start.
        cluster.submit(0, "grant");
        run(100);
    }
    [[nodiscard]] const std::map<Height, BlockPtr>& blocks() const { return cluster.replicas[1].executed_ever; }
    // Returns the time that a lease from the first block has lost.
    [[nodiscard]] std::uint64_t counted_ms() const {
        std::uint64_t sum = 0;
        Hlc parent = blocks().begin()->second->header.hlc;
        for (const auto& [height, block] : blocks()) {
            const std::uint64_t gap = gap_ms_between(parent, block->header.hlc);
            const GapMark mark = gap_mark_of(parent, block->header.hlc, block->header.execution_rules);
            sum += mark == GapMark::witnessed ? gap : 0;
            sum += mark == GapMark::none && gap <= 10'000 ? std::min<std::uint64_t>(gap, 2'000) : 0;
            parent = block->header.hlc;
        }
        return sum;
    }
    void step_clocks(std::uint64_t by_ms, const Members& admitting) {
        cluster.wall_ms += by_ms;
        for (const std::size_t replica : admitting) {
            cluster.replicas[replica].core->clock_stepped();
        }
    }
    void lose(const std::function<bool(const Packet&)>& is_lost, std::uint64_t for_ms) {
        network = [&](const Packet& packet) {
            return is_lost(packet) ? std::nullopt : std::optional<std::uint64_t>(0);
        };
        run(for_ms);
        network = nullptr;
    }
};

TEST(ConsensusLeaseTimeAccounting, leases_keep_counting_down_in_an_idle_cluster_even_if_the_primary_fails) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        GapCluster timed(true, {}, model);
        timed.run(15'000);
        EXPECT_TRUE(timed.all_in(View(0)));
        timed.down = {0};
        timed.run(10'000);
        EXPECT_EQ(timed.blocks().size(), 3U);
        EXPECT_GE(timed.counted_ms(), 24'000U);
    }
}

TEST(ConsensusLeaseTimeAccounting, a_network_outage_uses_up_at_most_two_seconds_of_a_lease_ttl) {
    for (const bool only_votes : {false, true}) {
        GapCluster timed(true);
        for (std::size_t replica = 0; only_votes && replica < 4; ++replica) {
            timed.cluster.submit(replica, "keep-alive", 2);
        }
        timed.lose([&](const Packet& each) { return !only_votes || std::holds_alternative<Vote>(each.message); },
                   8'000);
        ASSERT_TRUE(timed.run_until([&] { return timed.counted_ms() > 12'000; }, 40'000));
        EXPECT_LE(timed.counted_ms(), timed.now_ms() - 50'000 - 6'000);
    }
}

// The primary gets false reports, so it claims the gap as a Byzantine one would.
TEST(ConsensusLeaseTimeAccounting, a_primary_cannot_count_an_outage_against_lease_ttls_if_backups_observed_the_outage) {
    for (const bool checks : {true, false}) {
        GapCluster timed(true, checks ? std::vector<std::string>{} : std::vector<std::string>{"H8"});
        timed.network = [](const Packet& each) {
            return is<ClockAnswer>(each) && each.to.value == 0 ? std::nullopt : std::optional<std::uint64_t>(0);
        };
        timed.cluster.replicas[2].core->report_outage();
        timed.cluster.replicas[3].core->report_outage();
        const auto has_next_block = [&] {
            for (const ReplicaIndex peer : {ReplicaIndex(2), ReplicaIndex(3)}) {
                timed.cluster.replicas[0].core->peer_was_calm(peer, 1, timed.cluster.wall_ms);
            }
            return timed.blocks().size() > 1;
        };
        ASSERT_TRUE(timed.run_until(has_next_block, 20'000));
        EXPECT_EQ(timed.counted_ms() <= 2'000, checks);
    }
}

// A new view can adopt a block that only this replica has accepted (V4). Replica 0 is Byzantine, and 3 saw an outage.
TEST(ConsensusLeaseTimeAccounting, an_idle_period_counts_against_lease_ttls_only_if_a_quorum_reports_no_outage) {
    const auto accepts = [](std::uint64_t since_ms, std::uint64_t until_ms) {
        GapWitness witness(4, 3, ReplicaIndex(1));
        for (std::uint64_t now_ms = 10'000; now_ms <= 80'000; now_ms += 1'000) {
            witness.clock(now_ms);
            witness.peer_was_calm(ReplicaIndex(0), 1, UINT64_MAX);
            witness.peer_was_calm(ReplicaIndex(2), since_ms, until_ms);
            witness.peer_was_calm(ReplicaIndex(3), 70'000, now_ms);
            witness.tick(false, false);
        }
        Header header;
        header.execution_rules = feature_version_lease_time;
        header.hlc = marked(80'000, GapMark::witnessed);
        return witness.confirms({Hlc(20'000, 0), true, true}, header);
    };
    EXPECT_TRUE(accepts(20'000, 78'000));
    EXPECT_FALSE(accepts(20'001, 80'000));
    EXPECT_FALSE(accepts(20'000, 77'999));
    EXPECT_FALSE(accepts(0, 80'000));
}

TEST(ConsensusLeaseTimeAccounting, slewing_the_wall_clocks_forward_does_not_make_leases_count_down_faster) {
    for (const bool defers : {false, true}) {
        GapCluster timed(defers);
        for (int round = 0; round < 800; ++round) {
            timed.cluster.wall_ms += 2;
            for (const auto& replica : timed.cluster.replicas) {
                replica.core->clock_gained(2'000);
            }
            timed.run(100);
        }
        timed.run(100);
        EXPECT_LE(timed.counted_ms(), 80'200U);
        EXPECT_GE(timed.counted_ms(), 70'000U);
        EXPECT_TRUE(timed.all_in(View(0)));
    }
}

TEST(ConsensusLeaseTimeAccounting, clock_steps_use_up_no_lease_time_and_cause_no_view_change) {
    for (const bool defers : {false, true}) {
        GapCluster timed(defers);
        for (const std::uint64_t by_ms : {300U, 1'100U, 3'000U, 9'000U, 50'000U}) {
            const std::uint64_t before = timed.counted_ms();
            timed.step_clocks(by_ms, {0, 1, 2, 3});
            timed.run(2'000);
            EXPECT_EQ(timed.counted_ms(), before) << by_ms;
            timed.run(by_ms % 7'000);
        }
        const std::uint64_t before = timed.counted_ms();
        timed.run(15'000);
        EXPECT_GE(timed.counted_ms(), before + 9'000);
        EXPECT_TRUE(timed.all_in(View(0)));
    }
}

TEST(ConsensusLeaseTimeAccounting,
     a_primary_cannot_count_a_clock_jump_against_lease_ttls_if_backups_observed_the_jump) {
    for (const bool checks : {true, false}) {
        GapCluster timed(false, checks ? std::vector<std::string>{} : std::vector<std::string>{"H8"});
        timed.step_clocks(1'200, {1, 2, 3});
        ASSERT_TRUE(timed.run_until([&] { return timed.blocks().size() > 1; }, 10'000));
        EXPECT_EQ(timed.counted_ms() == 0, checks);
    }
}

TEST(ConsensusLeaseTimeAccounting, a_primary_that_never_advances_lease_time_is_replaced) {
    GapCluster timed(false);
    ASSERT_TRUE(timed.run_until(
        [&] {
            timed.step_clocks(0, {0});
            return timed.counted_ms() > 0;
        },
        15'000));
    EXPECT_EQ(timed.cluster.status(2).last_time_out, "the primary withholds lease time");
}

TEST(ConsensusLeaseTimeAccounting, most_of_the_time_between_recurring_outages_counts_as_lease_time) {
    for (const Members& observers : {Members{0, 1, 2, 3}, Members{2, 3}}) {
        GapCluster timed(true);
        for (int round = 0; round < 5; ++round) {
            for (const std::size_t replica : observers) {
                timed.cluster.replicas[replica].core->report_outage();
            }
            timed.run(11'000);
        }
        EXPECT_GE(timed.counted_ms(), 44'000U);
    }
}

TEST(ConsensusLeaseTimeAccounting,
     a_replica_that_reports_an_outage_every_second_cannot_make_an_idle_cluster_commit_many_blocks) {
    GapCluster timed(true);
    for (int second = 0; second < 60; ++second) {
        timed.cluster.replicas[3].core->report_outage();
        timed.run(1'000);
    }
    EXPECT_LE(timed.blocks().size(), 9U);
    EXPECT_GE(timed.counted_ms(), 48'000U);
}

TEST(ConsensusLeaseTimeAccounting, backups_that_pause_in_turn_cause_no_view_change) {
    GapCluster timed(true);
    for (const std::size_t replica : {2U, 3U}) {
        timed.down = {replica};
        timed.run(2'000);
        timed.down = {};
        timed.run(3'000);
    }
    timed.run(15'000);
    EXPECT_GE(timed.counted_ms(), 20'000U);
    EXPECT_TRUE(timed.all_in(View(0)));
}

TEST(ConsensusLeaseTimeAccounting, lease_time_keeps_running_during_a_rolling_restart) {
    GapCluster timed(true);
    timed.run(8'000);
    for (const std::size_t replica : {2U, 3U}) {
        timed.cluster.restart(replica);
        timed.run(3'000);
    }
    EXPECT_GE(timed.counted_ms(), 13'000U);
    EXPECT_TRUE(timed.all_in(View(0)));
}

}  // namespace
}  // namespace loyal::consensus::test
