// The core between distant replicas: estimates (W1), timeouts that follow them, pipelining (B3), and the timestamps of
// blocks that take long to arrive (H2).
#include <gtest/gtest.h>

#include "consensus/core/distances.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test::wide_area {
namespace {

class SevenDistances : public ::testing::Test {
 protected:
    static Shape seven() {
        Shape shape;
        shape.n = 7;
        return shape;
    }
    void measure(const std::vector<std::uint64_t>& round_trips_ms, std::uint64_t tick = 0) {
        for (ReplicaId peer(1); peer.value <= round_trips_ms.size(); peer = peer.next()) {
            distances.add_round_trip(peer, round_trips_ms[peer.value - 1] * 1'000, tick);
        }
    }
    TestCluster keys{seven()};
    consensus::Setup setup{Options{}, *keys.verifier, *keys.signers[0]};
    Distances distances{setup};
};

TEST_F(SevenDistances, a_byzantine_primary_and_its_accomplice_cannot_lengthen_the_timeouts) {
    measure({1'000'000, 1'000'000, 10, 20, 30, 40});
    EXPECT_EQ(distances.quorum_ms(), 40U);
    EXPECT_EQ(distances.reach_ms(ReplicaId(1)), 40U);
}

TEST_F(SevenDistances, timeouts_allow_for_a_quorum_without_near_replicas) {
    measure({10, 10, 10, 10, 200, 250});
    EXPECT_EQ(distances.quorum_ms(), 10U);
    EXPECT_EQ(distances.reach_ms(ReplicaId(1)), 200U);
}

TEST_F(SevenDistances, a_peer_that_stops_responding_leaves_the_quorum) {
    measure({200, 10, 10, 10, 10, 300});
    measure({200, 10, 10, 10}, 400);
    distances.expire(401);
    EXPECT_EQ(distances.quorum_ms(), 200U);
    distances.expire(900);
    measure({1'000}, 900);
    EXPECT_EQ(distances.quorum_ms(), 200U) << "the only peer that still responds may be Byzantine";
}

TEST_F(SevenDistances, the_expected_rate_comes_from_f_plus_one_other_connections) {
    const auto rate = [&](std::uint16_t peer, std::uint64_t bytes_per_ms) {
        distances.add_transfer(ReplicaId(peer), bytes_per_ms * 1'000, 1'000'000);
    };
    rate(1, 20);
    rate(2, 1'000'000);
    rate(3, 1'000'000);
    EXPECT_EQ(distances.expected_bytes_per_ms(ReplicaId(1)), distances.lowest_bytes_per_ms());
    rate(4, 12'500);
    rate(5, 20);
    EXPECT_EQ(distances.expected_bytes_per_ms(ReplicaId(1)), 12'500U / 12);
}

TEST(WideArea, no_primary_times_out_at_300_ms) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(shape_of(off, {}));
            timed.place([](std::size_t, std::size_t) { return 150; });
            timed.run(1'000);
            timed.load = {1'000, 0, {1, 2, 3}};
            timed.run(10'000);
            return timed.highest_view() > View(0) || timed.executed_envelopes(1) < 9;
        },
        {"W1"});
}

// Returns the most blocks that the primary had proposed and not committed, with a request on every tick.
std::uint64_t most_in_flight(Shape shape, std::uint64_t one_way_ms, std::uint64_t measured_one_way_ms) {
    TimedCluster timed(shape);
    timed.place([=](std::size_t, std::size_t) { return measured_one_way_ms; });
    timed.network = [=](const Packet&) { return std::optional(one_way_ms); };
    timed.run(1'000);
    timed.load = {10, 0, {0}};
    std::uint64_t most = 0;
    timed.run_until(
        [&] {
            const CoreState state = timed.cluster.replicas[0].core->stance();
            most = std::max(most, state.prep.height.value - state.committed.height.value);
            return false;
        },
        3'000);
    EXPECT_EQ(timed.highest_view(), View(0));
    EXPECT_GT(timed.executed_envelopes(0), 250U);
    return most;
}

TEST(WideArea, the_primary_fills_its_window_only_if_the_network_is_the_limit) {
    Shape crash;
    crash.fault_model = FaultModel::crash;
    EXPECT_EQ(most_in_flight(Shape(), 100, 100), Shape().window);
    EXPECT_EQ(most_in_flight(crash, 100, 100), Shape().window);
    EXPECT_LE(most_in_flight(shape_of({"B3"}, {}), 100, 100), 2U);
    EXPECT_LE(most_in_flight(Shape(), 20, 0), 2U) << "the replicas are near but busy";
}

// The primary's large block takes 2 s to arrive, longer than a timestamp may be old. `change` may alter the heartbeat
// that announces it. Returns true if replica 1 accepts the block.
bool accepts_late_block(const std::vector<std::string>& off, const std::function<void(Heartbeat&)>& change) {
    TestCluster cluster(shape_of(off, {}));
    cluster.submit(0, std::string(500'000, 'x'));
    std::optional<Propose> proposal;
    for (Packet& packet : std::exchange(cluster.bag, {})) {
        if (auto* beat = std::get_if<Heartbeat>(&packet.message); beat != nullptr && packet.to.value == 1) {
            EXPECT_FALSE(proposal) << "the announcement must go first";
            change(*beat);
            cluster.inject(0, 1, *beat);
        } else if (is<Propose>(packet) && packet.to.value == 1) {
            proposal = std::get<Propose>(packet.message);
        }
    }
    cluster.set_clock(1, cluster.wall_ms + 2'000);
    cluster.inject(0, 1, proposal.value());
    return cluster.status(1).prep.height == Height(1);
}

TEST(WideArea, a_timestamp_is_judged_by_when_the_block_was_announced) {
    expect_rule_matters([](const auto& off) { return !accepts_late_block(off, [](Heartbeat&) {}); }, {"H2-announced"});
}

// Otherwise a Byzantine primary could put requests that arrived later under an old timestamp, and shorten their leases.
TEST(WideArea, an_announcement_covers_only_the_block_that_it_names) {
    EXPECT_FALSE(accepts_late_block({}, [](Heartbeat& beat) { beat.proposed.bytes[0] ^= 1U; }));
}

// The primary's block of 1 MB arrives at 400 kB/s. Returns how long the primary lasts, up to the 2.5 s that this takes.
std::uint64_t lasts_while_sending_ms(std::uint64_t bytes_per_ms_of_others) {
    TimedCluster timed(Shape{});
    timed.cluster.probe_bytes_per_ms = bytes_per_ms_of_others;
    timed.network = [](const Packet& packet) { return packet.from.value == 0 ? std::nullopt : std::optional(0UL); };
    timed.load = {100, 0, {1, 2, 3}};
    timed.run_until(
        [&] {
            for (const std::size_t backup : {1UL, 2UL, 3UL}) {
                timed.cluster.input(backup, Transfer{ReplicaId(0), 4'000, 10'000});
            }
            return timed.highest_view() > View(0);
        },
        2'500);
    return timed.now_ms();
}

TEST(WideArea, a_slow_transfer_is_tolerated_only_if_the_other_connections_are_slow_too) {
    EXPECT_EQ(lasts_while_sending_ms(1'200), 2'500U);
    EXPECT_LT(lasts_while_sending_ms(1'000'000), 2'000U);
}

}  // namespace
}  // namespace loyal::consensus::test::wide_area
