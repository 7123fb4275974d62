// The core between distant replicas: estimates (W1), timeouts that follow them, pipelining (B3), and the timestamps of
// blocks that take long to arrive (H2).
#include <gtest/gtest.h>

#include <array>
#include <map>

#include "consensus/core/distances.h"
#include "consensus/core/pipeline.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test::wide_area {
namespace {

class WanPeerEstimates : public ::testing::Test {
 protected:
    static Shape seven() {
        Shape shape;
        shape.n = 7;
        return shape;
    }
    void measure(const std::vector<std::uint64_t>& round_trips_ms, std::uint64_t tick = 0) {
        for (ReplicaIndex peer(1); peer.value <= round_trips_ms.size(); peer = peer.next()) {
            distances.add_round_trip(peer, round_trips_ms[peer.value - 1] * 1'000, tick);
        }
    }
    TestCluster keys{seven()};
    consensus::Setup setup{Options{}, *keys.verifier, *keys.signers[0]};
    Distances distances{setup};
};

TEST_F(WanPeerEstimates, a_byzantine_primary_and_its_accomplice_cannot_lengthen_the_timeouts) {
    measure({1'000'000, 1'000'000, 10, 20, 30, 40});
    EXPECT_EQ(distances.quorum_ms(), 40U);
    EXPECT_EQ(distances.reach_ms(ReplicaIndex(1)), 40U);
}

TEST_F(WanPeerEstimates, the_round_trip_estimate_for_timeouts_covers_distant_peers_in_case_nearby_peers_fail) {
    measure({10, 10, 10, 10, 200, 250});
    EXPECT_EQ(distances.quorum_ms(), 10U);
    EXPECT_EQ(distances.reach_ms(ReplicaIndex(1)), 200U);
}

TEST_F(WanPeerEstimates, an_unresponsive_peer_is_excluded_from_the_quorum_round_trip_estimate) {
    measure({200, 10, 10, 10, 10, 300});
    measure({200, 10, 10, 10}, 400);
    distances.expire(401);
    EXPECT_EQ(distances.quorum_ms(), 200U);
    distances.expire(900);
    measure({1'000}, 900);
    EXPECT_EQ(distances.quorum_ms(), 200U) << "the only peer that still responds may be Byzantine";
}

TEST_F(WanPeerEstimates, the_expected_bandwidth_of_a_peer_is_derived_from_f_plus_one_other_connections) {
    const auto rate = [&](std::uint16_t peer, std::uint64_t bytes_per_ms) {
        distances.add_transfer(ReplicaIndex(peer), bytes_per_ms * 1'000, 1'000'000);
    };
    rate(1, 20);
    rate(2, 1'000'000);
    rate(3, 1'000'000);
    EXPECT_EQ(distances.expected_bytes_per_ms(ReplicaIndex(1)), distances.lowest_bytes_per_ms());
    rate(4, 12'500);
    rate(5, 20);
    EXPECT_EQ(distances.expected_bytes_per_ms(ReplicaIndex(1)), 12'500U / 12);
}

TEST(WanConsensus, no_primary_times_out_with_a_round_trip_time_of_300_ms) {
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

TEST(WanConsensus, a_running_progress_timer_is_extended_by_the_first_round_trip_measurements) {
    TimedCluster timed(Shape{});
    timed.network = [](const Packet&) { return std::optional(150UL); };
    for (const std::size_t backup : {1UL, 2UL, 3UL}) {
        timed.cluster.submit(backup, "early");
    }
    timed.run(300);
    timed.place([](std::size_t, std::size_t) { return 150; });
    timed.run(2'000);
    EXPECT_EQ(timed.highest_view(), View(0));
    EXPECT_EQ(timed.executed_envelopes(1), 1U);
}

// The round trip jumps beyond the progress timeout before any estimate shows it. The grants for a replica's first
// pre-vote then arrive just after it has timed out on the next block.
TEST(WanConsensus, crash_mode_keeps_a_working_primary_when_the_delay_jumps) {
    for (const std::uint64_t one_way_ms : {210U, 250U, 300U}) {
        Shape shape;
        shape.n = 3;
        shape.fault_model = FaultModel::crash;
        TimedCluster timed(shape);
        timed.load = {10, 0, {0, 1, 2}};
        timed.run(500);
        const std::uint64_t usual_ms = timed.cluster.status(0).progress_timeout_ms;
        const std::uint64_t executed = timed.executed_envelopes(0);
        ASSERT_LT(usual_ms, 2 * one_way_ms);

        timed.network = [=](const Packet&) { return std::optional(one_way_ms); };
        timed.run(1'500);
        EXPECT_EQ(timed.highest_view(), View(0)) << one_way_ms;
        EXPECT_GT(timed.executed_envelopes(0), executed) << one_way_ms;

        timed.network = nullptr;
        timed.run(3'000);
        EXPECT_EQ(timed.cluster.status(0).progress_timeout_ms, usual_ms) << one_way_ms;
    }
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
            const CoreState state = timed.cluster.replicas[0].core->state();
            most = std::max(most, state.prep.height.value - state.committed.height.value);
            return false;
        },
        3'000);
    EXPECT_EQ(timed.highest_view(), View(0));
    EXPECT_GT(timed.executed_envelopes(0), 250U);
    return most;
}

TEST(WanConsensus, the_primary_uses_its_full_pipeline_depth_only_if_network_latency_is_the_bottleneck) {
    Shape crash;
    crash.fault_model = FaultModel::crash;
    EXPECT_EQ(most_in_flight(Shape(), 100, 100), Shape().window);
    EXPECT_EQ(most_in_flight(crash, 100, 100), Shape().window);
    EXPECT_LE(most_in_flight(shape_of({"B3"}, {}), 100, 100), 2U);
    EXPECT_LE(most_in_flight(Shape(), 20, 0), 2U) << "the replicas are near but busy";
}

// A primary with an endless supply of 64 kB envelopes. Its peers are 90 ms away, and a block leaves for all of them at
// `bytes_per_ms`, behind the earlier ones.
class LoadedUplink {
 public:
    static constexpr std::uint64_t round_trip_ms = 90, envelope_bytes = 64'000;
    struct Measured {
        std::uint64_t bytes_per_ms = 0, longest_queue_ms = 0;
    };

    explicit LoadedUplink(const Options& options = Options()) : setup(options, *keys.verifier, *keys.signers[0]) {
        for (ReplicaIndex peer(1); peer.value < 4; peer = peer.next()) {
            distances.add_round_trip(peer, round_trip_ms * 1'000, 0);
        }
    }
    void propose(std::uint64_t envelopes, std::uint64_t bytes) {
        header.height = header.height.next();
        header.envelopes = static_cast<std::uint32_t>(envelopes);
        header.body_bytes = static_cast<std::uint32_t>(bytes);
        pipeline.proposed(header, now());
    }
    [[nodiscard]] Instant now() const { return {now_ms / setup.options.tick_ms, now_ms}; }
    // Runs for 15 s and measures the last 5. Peers 1 and 2 vote `extra_ms` later than the network requires.
    Measured run(std::uint64_t bytes_per_ms, std::array<std::uint64_t, 2> extra_ms) {
        Measured measured;
        std::multimap<std::uint64_t, std::pair<ReplicaIndex, Height>> votes;
        std::array<Height, 2> voted{header.height, header.height};
        std::uint64_t free_at_ms = 0;
        for (const std::uint64_t end_ms = now_ms + 15'000; now_ms < end_ms; ++now_ms) {
            for (; !votes.empty() && votes.begin()->first <= now_ms; votes.erase(votes.begin())) {
                const auto [peer, height] = votes.begin()->second;
                pipeline.voted(peer, height, now());
                voted.at(peer.value - 1) = height;
            }
            const Height prepared = std::min(voted[0], voted[1]);
            pipeline.executed(prepared, now());
            if (prepared < header.height &&
                (header.height >= prepared.plus(setup.window) || !pipeline.may_run_ahead(pool, now()))) {
                continue;
            }
            const std::uint64_t envelopes = std::max<std::uint64_t>(1, pipeline.block_bytes_target() / envelope_bytes);
            propose(envelopes, envelopes * envelope_bytes);
            free_at_ms = std::max(free_at_ms, now_ms) + header.body_bytes / bytes_per_ms;
            for (std::uint16_t peer = 1; peer <= 2; ++peer) {
                votes.insert({free_at_ms + round_trip_ms + extra_ms.at(peer - 1), {ReplicaIndex(peer), header.height}});
            }
            if (now_ms + 5'000 >= end_ms) {
                measured.bytes_per_ms += header.body_bytes;
                measured.longest_queue_ms = std::max(measured.longest_queue_ms, free_at_ms - now_ms);
            }
        }
        measured.bytes_per_ms /= 5'000;
        pipeline.executed(header.height, now());
        return measured;
    }

    TestCluster keys{Shape()};
    consensus::Setup setup;
    Distances distances{setup};
    Pipeline pipeline{setup, distances};
    EnvelopePool pool;
    Header header;
    std::uint64_t now_ms = 0;
};

class PrimaryProposalPacing : public ::testing::Test, public LoadedUplink {};

TEST_F(PrimaryProposalPacing,
       proposal_pacing_saturates_the_uplink_with_a_short_send_queue_and_adapts_to_more_bandwidth) {
    const Measured slow = run(2'000, {0, 0});
    EXPECT_GE(slow.bytes_per_ms, 1'900U);
    EXPECT_LE(slow.longest_queue_ms, 200U);
    EXPECT_GE(run(20'000, {0, 0}).bytes_per_ms, 18'000U);
}

// A full block takes 512 ms to leave. Without the byte limit, each new block waits behind at least one other.
TEST_F(PrimaryProposalPacing, limiting_the_proposal_bytes_in_flight_keeps_the_send_queue_of_the_primary_short) {
    Options without;
    without.rules_off = {"B3-bytes"};
    LoadedUplink unlimited(without);
    EXPECT_LE(run(2'000, {0, 0}).longest_queue_ms, 200U);
    EXPECT_GE(unlimited.run(2'000, {0, 0}).longest_queue_ms, 900U);
}

TEST_F(PrimaryProposalPacing, proposal_pacing_does_not_mistake_slow_disks_for_network_congestion) {
    (void)run(2'000, {0, 0});
    EXPECT_GE(run(2'000, {200, 200}).bytes_per_ms, 1'800U);
}

TEST_F(PrimaryProposalPacing, a_peer_cannot_reduce_the_proposal_throughput_of_the_primary_by_delaying_its_votes) {
    (void)run(2'000, {0, 0});
    EXPECT_GE(run(2'000, {0, 300}).bytes_per_ms, 1'800U);
}

TEST_F(PrimaryProposalPacing, a_large_block_in_flight_does_not_hold_back_the_next_proposal) {
    (void)run(2'000, {0, 0});
    propose(1, 1'000'000);
    EXPECT_TRUE(pipeline.may_run_ahead(pool, now()));
    EXPECT_GT(pipeline.block_bytes_target(), 100'000U);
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

TEST(WanConsensus, a_block_that_arrives_with_a_stale_timestamp_is_accepted_if_a_heartbeat_announced_it_in_time) {
    expect_rule_matters([](const auto& off) { return !accepts_late_block(off, [](Heartbeat&) {}); }, {"H2-announced"});
}

// Otherwise a Byzantine primary could put requests that arrived later under an old timestamp, and shorten their leases.
TEST(WanConsensus, a_block_that_arrives_with_a_stale_timestamp_is_rejected_if_the_primary_announced_a_different_block) {
    EXPECT_FALSE(accepts_late_block({}, [](Heartbeat& beat) { beat.proposed.bytes[0] ^= 1U; }));
}

// The primary announces a block of 1 MB and a small one behind it. Both reach replica 1 after `delay_ms`. Returns the
// height up to which it accepts them.
Height accepted_after(std::uint64_t delay_ms, std::uint64_t bytes_per_ms_of_others) {
    TestCluster cluster(Shape{});
    for (ReplicaIndex peer(1); peer.value < 4; peer = peer.next()) {
        cluster.input(0, RoundTrip{peer, 80'000});
        cluster.input(1, Transfer{peer, bytes_per_ms_of_others * 1'000, 1'000'000, false});
    }
    cluster.submit(0, std::string(1'000'000, 'x'), 1, 1);
    cluster.set_clock(0, cluster.wall_ms + 100);
    for (int i = 0; i < 10; ++i) {
        cluster.tick(0);
    }
    cluster.submit(0, "small", 2, 1);
    std::vector<Propose> proposals;
    for (Packet& packet : std::exchange(cluster.bag, {})) {
        if (is<Heartbeat>(packet) && packet.to.value == 1) {
            cluster.inject(0, 1, packet.message);
        } else if (is<Propose>(packet) && packet.to.value == 1) {
            proposals.push_back(std::get<Propose>(packet.message));
        }
    }
    EXPECT_EQ(proposals.size(), 2U);
    cluster.set_clock(1, cluster.wall_ms + delay_ms);
    for (const Propose& proposal : proposals) {
        cluster.inject(0, 1, proposal);
    }
    return cluster.status(1).prep.height;
}

TEST(WanConsensus, a_block_announced_by_heartbeat_is_rejected_if_it_arrives_after_the_max_timeout_plus_transfer_time) {
    const std::uint64_t longest_ms = Options().progress_max_ms;
    EXPECT_EQ(accepted_after(longest_ms + 25'000, 1'250), Height(2));
    EXPECT_EQ(accepted_after(longest_ms + 35'000, 1'250), Height(0));
    EXPECT_EQ(accepted_after(longest_ms + 2'000, 1'000'000), Height(0));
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
                timed.cluster.input(backup, Transfer{ReplicaIndex(0), 4'000, 10'000});
            }
            return timed.highest_view() > View(0);
        },
        2'500);
    return timed.now_ms();
}

TEST(WanConsensus, a_backup_tolerates_a_slowly_sending_primary_only_if_its_connections_to_other_peers_are_slow_too) {
    EXPECT_EQ(lasts_while_sending_ms(1'200), 2'500U);
    EXPECT_LT(lasts_while_sending_ms(1'000'000), 2'000U);
}

// The backup replicas send their relays through queues that drain at a given rate. Session 1 belongs to a hostile
// client. A real primary would reject its relays, so the network drops them once they have taken their time.
class SendQueues {
 public:
    SendQueues(std::size_t n, std::uint64_t bytes_per_ms, std::uint64_t probe_bytes_per_ms)
        : timed(shape_with(n)), bytes_per_ms_(bytes_per_ms), empty_at_ms_(n) {
        timed.cluster.probe_bytes_per_ms = probe_bytes_per_ms;
        timed.cluster.relays_queued = [this](std::size_t replica) {
            return (std::max(empty_at_ms_.at(replica), timed.now_ms()) - timed.now_ms()) * bytes_per_ms_;
        };
        timed.network = [this](const Packet& packet) -> std::optional<std::uint64_t> {
            const auto* relay = std::get_if<Relay>(&packet.message);
            if (relay == nullptr) {
                return 0;
            }
            std::uint64_t& empty_at_ms = empty_at_ms_.at(packet.from.value);
            empty_at_ms = std::max(empty_at_ms, timed.now_ms()) + relay->envelope.bytes.size() / bytes_per_ms_;
            const bool is_hostile = relay->envelope.session == SessionId(1);
            hostile_relays += is_hostile ? 1 : 0;
            return is_hostile ? std::nullopt : std::optional(empty_at_ms - timed.now_ms());
        };
    }

    // For 400 ms, only the backup replicas have a large request. The primary then gets the same one, or a rival with
    // its sequence number. A correct client sends two requests meanwhile, and reaches only the backup replicas.
    void run_round(bool sends_rival) {
        const Envelope large = timed.cluster.envelope(std::string(1'000'000, 'x'), ++rounds_, 1);
        submit_to_backups(large);
        for (int i = 0; i < 2; ++i) {
            submit_to_backups(timed.cluster.envelope("correct", ++correct_requests, 2));
            timed.run(200);
        }
        timed.cluster.submit(0, sends_rival ? timed.cluster.envelope("rival", rounds_, 1) : large);
    }

    TimedCluster timed;
    std::uint64_t hostile_relays = 0, correct_requests = 0;

 private:
    static Shape shape_with(std::size_t n) {
        Shape shape;
        shape.n = n;
        return shape;
    }
    void submit_to_backups(const Envelope& envelope) {
        for (std::size_t backup = 1; backup < empty_at_ms_.size(); ++backup) {
            timed.cluster.submit(backup, envelope);
        }
    }

    std::uint64_t bytes_per_ms_;
    std::vector<std::uint64_t> empty_at_ms_;
    std::uint64_t rounds_ = 0;
};

TEST(WanConsensus, backups_that_forward_obsolete_requests_over_slow_uplinks_cause_no_view_change) {
    for (const bool sends_rival : {false, true}) {
        SendQueues queues(4, 1'250, 1'250);
        for (int round = 0; round < 18; ++round) {
            queues.run_round(sends_rival);
        }
        queues.timed.run(1'000);
        EXPECT_EQ(queues.timed.highest_view(), View(0)) << queues.timed.cluster.status(1).last_time_out;
        EXPECT_EQ(queues.timed.executed_envelopes(0), 18 + queues.correct_requests) << sends_rival;
    }
}

// The other connections are slow, so the expected rate is far below the true one.
TEST(WanConsensus, obsolete_relayed_requests_delay_no_other_request_once_they_have_left_the_send_queue) {
    SendQueues queues(4, 1'000'000, 1'250);
    for (std::uint64_t round = 1; round <= 6; ++round) {
        queues.run_round(true);
        EXPECT_EQ(queues.hostile_relays, 3 * round);
        EXPECT_EQ(queues.timed.executed_envelopes(0), round - 1 + queues.correct_requests);
    }
}

// The requests of the correct client arrive while the queues are full, and must still start the timers.
TEST(WanConsensus, a_primary_that_stops_reading_relays_is_replaced) {
    SendQueues queues(4, 1, 1'000'000);
    for (int round = 0; round < 10 && queues.timed.highest_view() == View(0); ++round) {
        queues.run_round(true);
    }
    EXPECT_GT(queues.timed.highest_view(), View(0));
}

}  // namespace
}  // namespace loyal::consensus::test::wide_area
