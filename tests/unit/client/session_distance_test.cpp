// Timers and windows follow the distance (W3), and backup replicas get samples of a slow primary (C2).
#include <gtest/gtest.h>

#include <random>

#include "base/limits.h"
#include "tests/unit/client/distant_cluster.h"

namespace loyal::client {
namespace {

using namespace test;
using Handshake = DistantCluster::Handshake;

constexpr DistantCluster::RoundTrips continents{0, 66, 90, 220};
constexpr std::uint64_t ten_mbit = 1'150, fifty_mbit = 5'800;

DistantCluster::RoundTrips all_at(std::uint64_t ms) {
    return {ms, ms, ms, ms};
}
double sent_per_value(const DistantCluster& cluster) {
    return static_cast<double>(cluster.counts.sent_bytes) / static_cast<double>(cluster.counts.value_bytes);
}
std::uint64_t mean_latency_ms(const DistantCluster& cluster) {
    return cluster.counts.latency_ms / std::max<std::size_t>(cluster.counts.completed, 1);
}
void measure_after(DistantCluster& cluster, std::uint64_t warm_up_ms, std::uint64_t ms) {
    cluster.run(warm_up_ms);
    cluster.counts = {};
    cluster.run(ms);
}

TEST(ClientLatencyProbes, slow_writes_lengthen_the_latency_probe_interval_up_to_a_limit) {
    const auto quorum = consensus::Quorum::of(consensus::FaultModel::byzantine, 4);
    const auto rounds_in_16_seconds = [&](std::uint64_t latency_ms) {
        ReplicaDistances distances(quorum, 1'000);
        distances.pace_probes(700);  // Only the latest write counts.
        distances.pace_probes(latency_ms);
        int rounds = 0;
        for (std::uint64_t now_ms = 0; now_ms < 16'000; now_ms += 100) {
            distances.refresh(now_ms);
            rounds += distances.take_probes(now_ms) != 0 ? 1 : 0;
        }
        return rounds;
    };
    EXPECT_EQ(rounds_in_16_seconds(0), 16);
    EXPECT_EQ(rounds_in_16_seconds(500), 4);
    EXPECT_EQ(rounds_in_16_seconds(UINT64_MAX), 2);
}

// ---- Resends

TEST(ClientWanWrites, writes_to_a_distant_cluster_are_not_resent_even_if_the_initial_rtt_estimate_is_wrong) {
    for (const Handshake handshake : {Handshake::unknown, Handshake::real, Handshake::near}) {
        for (const std::uint64_t ms : {80U, 300U, 1'000U}) {
            DistantCluster cluster(all_at(ms), handshake);
            cluster.write_loops(1, 16'384);
            cluster.run(20 * ms);
            EXPECT_GE(cluster.counts.completed, 9U);
            EXPECT_LT(sent_per_value(cluster), 1.05) << ms << " ms, handshake " << static_cast<int>(handshake);
        }
    }
}

TEST(ClientWanWrites, a_1_mb_write_is_not_resent_on_a_low_bandwidth_connection) {
    for (const std::uint64_t ms : {0U, 20U, 1'000U}) {
        DistantCluster cluster(all_at(ms));
        cluster.bytes_per_ms = ten_mbit;
        cluster.write_loops(2, 1'000'000);
        cluster.run(12'000);
        EXPECT_GE(cluster.counts.completed, 3U);
        EXPECT_LT(sent_per_value(cluster), 1.05) << ms;
    }
}

TEST(ClientWanWrites, the_resend_timeout_adapts_when_the_round_trip_time_grows) {
    DistantCluster cluster(all_at(0));
    cluster.write_loops(1, 16'384);
    cluster.run(20);
    cluster.round_trips_ms = all_at(cluster.commit_ms = 300);
    measure_after(cluster, 6'000, 10'000);
    EXPECT_LT(sent_per_value(cluster), 1.3);
}

TEST(ClientWanWrites, resends_stop_once_the_client_adapts_to_slow_commits_of_a_nearby_cluster) {
    DistantCluster cluster(all_at(0));
    cluster.commit_ms = 900;
    cluster.write_loops(1, 100);
    cluster.run(5'000);
    const std::uint64_t resends = cluster.scripted.session.status().resends;
    cluster.run(10'000);
    EXPECT_EQ(cluster.scripted.session.status().resends, resends);
}

TEST(ClientWanWrites, one_replica_cannot_change_the_resend_timeout_much) {
    for (const DistantCluster::RoundTrips& trips : {DistantCluster::RoundTrips{0, 0, 0, 2'000}, {2'000, 0, 0, 0}}) {
        DistantCluster cluster(trips);
        cluster.primary_delay_ms = 60'000;
        cluster.write_loops(1, 100);
        cluster.run(trips[0] == 0 ? 101 : 401);
        EXPECT_EQ(cluster.counts.envelopes[1], 1U);
    }
    DistantCluster far({300, 300, 300, 0});
    far.write_loops(1, 100);
    far.run(5'000);
    EXPECT_EQ(far.scripted.session.status().resends, 0U);
}

TEST(ClientWanWrites, a_large_write_that_the_primary_ignores_is_resent_to_f_plus_1_other_replicas_and_then_to_all) {
    DistantCluster cluster(all_at(80));
    cluster.primary_delay_ms = 60'000;
    cluster.write_loops(1, 16'384);
    cluster.run(1'000);
    EXPECT_EQ(cluster.counts.envelopes, (std::array<std::size_t, 4>{1, 1, 1, 0}));
    cluster.run(1'500);
    EXPECT_EQ(cluster.counts.envelopes[3], 1U);
}

TEST(ClientWanWrites, a_pending_write_is_sent_to_the_new_primary_immediately_and_only_once_after_a_view_change) {
    DistantCluster cluster(all_at(300));
    cluster.primary_delay_ms = 60'000;
    cluster.write_loops(1, 100'000);
    cluster.run(10);
    for (const std::uint64_t view : {1U, 0U, 1U}) {
        cluster.enter_view(view);
        EXPECT_EQ(cluster.counts.envelopes, (std::array<std::size_t, 4>{1, 1, 0, 0}));
    }
}

TEST(ClientWanWrites, a_large_write_waits_for_the_first_connection_to_the_primary) {
    ScriptedCluster cluster;
    for (const std::uint16_t id : {std::uint16_t{1}, std::uint16_t{2}}) {
        cluster.session.measured(ReplicaIndex(id), 60'000);
        cluster.connect(id);
    }
    cluster.write(put("k", std::string(100'000, 'v')));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(300);
    cluster.connect(0);
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 0U);
}

// Seed 779005160: the nearest replicas connect first, so the cluster looks local until the others have connected.
TEST(ClientWanWrites, a_large_write_is_not_broadcast_while_round_trip_times_are_unknown) {
    ScriptedCluster cluster;
    for (const std::uint16_t id : {std::uint16_t{1}, std::uint16_t{2}}) {
        cluster.session.measured(ReplicaIndex(id), 500);
        cluster.connect(id);
    }
    cluster.advance(50);
    cluster.write(put("k", std::string(16'384, 'v')));
    EXPECT_EQ(cluster.take_envelopes().size(), 2U);
    cluster.connect(3);
    cluster.connect(0);
    const auto sent = cluster.take_envelopes();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].first, 0U);
}

TEST(ClientWanWrites, a_primary_cannot_delay_the_resend_to_other_replicas_by_accepting_its_connection_late) {
    const auto resend_time = [](std::uint64_t connects_ms) {
        ScriptedCluster cluster;
        for (const std::uint16_t id : {std::uint16_t{1}, std::uint16_t{2}, std::uint16_t{3}}) {
            cluster.session.measured(ReplicaIndex(id), 500);
            cluster.connect(id);
        }
        cluster.advance(50);
        cluster.write(put("k", std::string(16'384, 'v')));
        const auto goes_to_3 = [](const auto& sent) { return sent.first == 3; };
        std::uint64_t ms = 0;
        for (; ms < 5'000 && std::ranges::none_of(cluster.take_envelopes(), goes_to_3); ms += 10) {
            if (ms == connects_ms) {
                cluster.connect(0);
            }
            cluster.advance(10);
        }
        return ms;
    };
    const std::uint64_t early_ms = resend_time(0);
    ASSERT_GT(early_ms, 50U);
    ASSERT_LT(early_ms, 5'000U);
    EXPECT_LE(resend_time(early_ms - 20), early_ms);
}

TEST(ClientWanWrites, a_write_abandoned_while_it_waits_for_the_primary_is_never_sent) {
    ScriptedCluster cluster;
    for (const std::uint16_t id : {std::uint16_t{1}, std::uint16_t{2}}) {
        cluster.session.measured(ReplicaIndex(id), 60'000);
        cluster.connect(id);
    }
    std::optional<Verdict> verdict;
    cluster.session.write(put("a", std::string(10'000, 'v')), cluster.now_ms,
                          [&](const WriteResult& result) { verdict = result.verdict(); }, {.timeout_ms = 50});
    cluster.write(put("b"));
    EXPECT_TRUE(cluster.take_envelopes().empty());
    cluster.advance(100);
    EXPECT_EQ(verdict, Verdict::not_applied);
    cluster.connect(0);
    EXPECT_EQ(cluster.take_envelopes().at(0).second.count, 1U);
}

TEST(ClientWanWrites, a_primary_that_ignores_large_writes_cannot_raise_the_resend_timeout) {
    for (const std::uint64_t ms : {0U, 20U}) {
        DistantCluster cluster(all_at(ms));
        cluster.primary_delay_ms = 60'000;
        cluster.primary_delays_relays = false;
        cluster.write_loops(1, 500'000);
        measure_after(cluster, 4'000, 4'000);
        EXPECT_GE(cluster.counts.completed, 5U) << ms;
    }
}

TEST(ClientWanWrites, a_large_write_is_first_resent_no_later_than_halfway_through_its_timeout) {
    ScriptedCluster cluster(4, FaultModel::byzantine, {}, 1'000);
    for (std::uint16_t id = 0; id < 4; ++id) {
        cluster.session.measured(ReplicaIndex(id), 80'000);
    }
    cluster.connect_all();
    cluster.write(put("k", std::string(1'000'000, 'v')));
    ASSERT_EQ(cluster.take_envelopes().size(), 1U);
    cluster.advance(2'490);
    for (const auto& sent : cluster.take_envelopes()) {
        EXPECT_LT(sent.second.bytes.size(), 1'000U) << "only a substitute may leave so early";
    }
    cluster.advance(10);
    EXPECT_EQ(cluster.take_envelopes().size(), 2U);
}

TEST(ClientWanWrites, a_large_write_is_resent_early_if_a_nearby_primary_stalls) {
    DistantCluster cluster(all_at(0));
    cluster.primary_delay_ms = 60'000;
    cluster.write_loops(1, 1'000'000);
    cluster.run(400);
    EXPECT_EQ(cluster.counts.envelopes[1], 1U);
}

// ---- Distances

TEST(ClientRttEstimates, the_round_trip_estimate_for_a_replica_rises_only_after_a_probe_confirms_a_slow_response) {
    for (const std::uint64_t second_ms : {0U, 300U}) {
        const ScriptedCluster cluster;
        const ClusterView view(cluster.membership, 0);
        ReplicaDistances distances(view.quorum, 1'000);
        const ReplicaIndex replica(0);
        distances.add_handshake(replica, 100);
        distances.add_response(replica, 1'000, 1'300);
        distances.add_response(replica, 1'200, 1'301);
        EXPECT_EQ(distances.distance_ms(replica), 0U);
        EXPECT_EQ(distances.take_probes(1'301), bit_of(replica));
        distances.add_response(replica, 1'301, 1'301 + second_ms);
        EXPECT_EQ(distances.distance_ms(replica), second_ms);
    }
}

TEST(ClientRttEstimates, slow_read_responses_do_not_lengthen_the_resend_timeout_of_writes) {
    DistantCluster cluster(all_at(0));
    cluster.read_delay_ms = 200;
    cluster.read_loops(1);
    cluster.run(4'000);
    cluster.primary_delay_ms = 60'000;
    cluster.write_loops(1, 100);
    cluster.run(111);
    EXPECT_EQ(cluster.counts.envelopes[1], 1U);
}

// ---- Windows

TEST(ClientWanWrites, queueing_in_the_client_adds_little_latency) {
    for (const std::size_t callers : {64U, 2'048U}) {
        DistantCluster cluster(all_at(124));
        cluster.write_loops(callers, 100);
        measure_after(cluster, 500, 750);
        EXPECT_LE(mean_latency_ms(cluster), 249U * 100 / 95) << callers;
        EXPECT_GE(cluster.counts.completed, callers * 3 * 90 / 100) << callers;
        EXPECT_LE(cluster.sessions.size(), callers / 512 + 1) << "sessions are reused";
    }
}

TEST(ClientWanWrites, a_burst_of_writes_is_split_into_small_batches_only_if_the_round_trip_time_is_high) {
    for (const std::uint64_t ms : {0U, 100U}) {
        DistantCluster cluster(all_at(ms));
        cluster.run(500);
        for (int i = 0; i < 60; ++i) {
            cluster.scripted.session.write(kvstore::Put{Bytes{1}, Bytes{2}}, cluster.scripted.now_ms,
                                           [](const WriteResult&) {});
        }
        cluster.scripted.session.launch();
        EXPECT_EQ(cluster.scripted.take_envelopes().at(0).second.count, ms == 0 ? 60 : 5);
    }
}

TEST(ClientWanWrites, a_burst_of_writes_that_must_execute_in_order_is_not_split_into_several_batches) {
    DistantCluster cluster(all_at(100));
    cluster.run(500);
    for (int i = 0; i < 60; ++i) {
        cluster.scripted.session.write(put("k"), cluster.scripted.now_ms, [](const WriteResult&) {},
                                       {.order = Order::after_earlier_puts});
    }
    EXPECT_EQ(cluster.scripted.take_envelopes().at(0).second.count, 60);
}

TEST(ClientWanWrites, use_the_full_bandwidth_without_a_long_queue) {
    for (const std::uint64_t rate : {ten_mbit, fifty_mbit}) {
        DistantCluster cluster(continents);
        cluster.bytes_per_ms = rate;
        cluster.write_loops(256, 16'384);
        measure_after(cluster, 3'000, 4'000);
        const std::size_t line_per_s = rate * 1'000 / 3 / 16'384;
        EXPECT_GE(cluster.counts.completed, 4 * line_per_s * 90 / 100) << rate;
        EXPECT_LT(sent_per_value(cluster), 1.3) << rate;
        EXPECT_LE(cluster.scripted.session.status().in_flight, line_per_s * 3 / 2) << rate;
    }
}

TEST(ClientWanWrites, a_write_that_must_follow_earlier_puts_never_overtakes_a_put_that_timed_out) {
    for (const std::size_t abandoned : {1'024U, 1'025U}) {
        ScriptedCluster cluster;
        for (std::uint16_t id = 0; id < 4; ++id) {
            cluster.session.measured(ReplicaIndex(id), 1'000'000);
        }
        cluster.connect_all();
        for (std::size_t i = 0; i < abandoned; ++i) {
            cluster.session.write(put("k"), cluster.now_ms, [](const WriteResult&) {}, {.timeout_ms = 10});
        }
        (void)cluster.take_envelopes();
        cluster.advance(10);
        std::optional<Verdict> verdict;
        cluster.session.write(put("k"), cluster.now_ms, [&](const WriteResult& result) { verdict = result.verdict(); },
                              {.order = Order::after_earlier_puts});
        const auto sent = cluster.take_envelopes();
        cluster.advance(10);
        if (abandoned == limits::session_window) {
            EXPECT_EQ(sent.at(0).second.ack_low, Seq(1'025));
        } else {
            EXPECT_TRUE(sent.empty());
            EXPECT_EQ(verdict, Verdict::not_applied);
        }
    }
}

// ---- Samples

TEST(ClientSlowPrimaryHandling, writes_are_copied_to_each_backup_replica_when_the_primary_becomes_slow) {
    for (const std::uint64_t delay_ms : {20U, 60U, 400U}) {
        DistantCluster cluster(all_at(0));
        cluster.primary_delay_ms = delay_ms;
        cluster.write_loops(1, 16'384);
        measure_after(cluster, 3 * delay_ms, 1'000);
        for (std::size_t backup = 1; backup < 4; ++backup) {
            EXPECT_GE(cluster.counts.envelopes.at(backup), std::min<std::size_t>(10, cluster.counts.completed));
            EXPECT_LE(cluster.counts.envelopes.at(backup), 21U);
        }
        measure_after(cluster, 3'000, 40 * delay_ms);
        EXPECT_LT(sent_per_value(cluster), 1.3) << "the backup replicas have had time to judge";
    }
}

TEST(ClientSlowPrimaryHandling, writes_are_copied_to_backup_replicas_even_if_a_slow_primary_sends_rejections) {
    DistantCluster cluster(all_at(0));
    cluster.primary_delay_ms = 60;
    cluster.primary_rejects = true;
    cluster.write_loops(1, 100);
    cluster.run(1'000);
    EXPECT_GE(cluster.counts.envelopes[1], 10U);
}

TEST(ClientSlowPrimaryHandling, copying_large_writes_to_backup_replicas_adds_at_most_11_percent_traffic) {
    DistantCluster cluster(all_at(0));
    cluster.primary_delay_ms = 30;
    cluster.write_loops(1, 40'000);
    cluster.run(3'000);
    EXPECT_GT(cluster.counts.envelopes[1], 0U);
    EXPECT_LT(sent_per_value(cluster), 1.11);
}

TEST(ClientSlowPrimaryHandling, backup_replicas_get_a_small_probe_instead_of_a_copy_of_a_slow_large_write) {
    DistantCluster cluster(all_at(0));
    cluster.primary_delay_ms = 300;
    cluster.write_loops(1, 64'000);
    measure_after(cluster, 1'500, 2'400);
    EXPECT_GE(cluster.counts.envelopes[1], 7U);
    EXPECT_LT(sent_per_value(cluster), 1.3) << "one copy for each backup replica would exceed this";
    measure_after(cluster, 2'000, 2'400);
    EXPECT_LE(cluster.counts.envelopes[1], 1U) << "the backup replicas have had time to judge";
}

TEST(ClientSlowPrimaryHandling,
     the_client_notifies_backup_replicas_within_a_second_if_the_primary_stalls_a_large_write) {
    DistantCluster cluster(all_at(80));
    cluster.primary_delay_ms = 60'000;
    cluster.run(500);
    cluster.write_loops(1, 1'000'000);
    for (const std::uint64_t ms : {1'100U, 2'000U}) {
        cluster.run(ms);
        EXPECT_EQ(cluster.counts.envelopes[1], 1U);
        EXPECT_LT(sent_per_value(cluster), 1.01);
    }
}

TEST(ClientSlowPrimaryHandling, only_one_write_in_64_is_broadcast_while_the_primary_is_healthy) {
    DistantCluster cluster(all_at(0));
    cluster.write_loops(1, 100);
    cluster.run(130);
    EXPECT_EQ(cluster.counts.envelopes[1], 2U);
}

TEST(ClientSlowPrimaryHandling, throughput_holds_if_the_primary_orders_only_writes_relayed_by_backup_replicas) {
    DistantCluster cluster(all_at(0));
    cluster.commit_ms = 4;
    cluster.primary_delay_ms = 60'000;
    cluster.primary_delays_relays = false;
    cluster.write_loops(1, 100);
    measure_after(cluster, 1'000, 6'000);
    EXPECT_GE(cluster.counts.completed, 1'500U * 95 / 100);
}

// ---- Reads

TEST(ClientWanReads, reads_take_one_round_trip_and_are_spread_evenly_over_equally_distant_replicas) {
    for (const Handshake handshake : {Handshake::unknown, Handshake::real, Handshake::near}) {
        for (const std::uint64_t ms : {40U, 320U, 1'000U}) {
            DistantCluster cluster(all_at(ms), handshake);
            cluster.read_loops(40);
            measure_after(cluster, 4 * ms, 4 * ms);
            EXPECT_EQ(mean_latency_ms(cluster), ms);
            EXPECT_EQ(cluster.counts.failed, 0U);
            EXPECT_EQ(cluster.counts.reads, (std::array<std::size_t, 4>{120, 120, 120, 120})) << ms;
        }
    }
}

TEST(ClientWanReads, go_to_the_nearest_quorum) {
    for (const Handshake handshake : {Handshake::unknown, Handshake::real}) {
        DistantCluster cluster(continents, handshake);
        cluster.read_loops(8);
        measure_after(cluster, 3'000, 1'000);
        EXPECT_EQ(mean_latency_ms(cluster), 90U);
        EXPECT_EQ(cluster.counts.reads[3], 0U);
    }
}

TEST(ClientWanReads, avoid_a_near_replica_that_ignores_reads) {
    DistantCluster cluster(continents);
    cluster.ignores_reads = 0;
    cluster.read_loops(8);
    measure_after(cluster, 3'000, 10'000);
    EXPECT_LT(mean_latency_ms(cluster), 230U);
    EXPECT_EQ(cluster.counts.failed, 0U);
}

// Returns the rate of reads while replica 0 delays its responses by `late_ms`, in percent of the rate without a delay.
std::size_t percent_of_reads(const DistantCluster::RoundTrips& round_trips_ms, std::size_t callers,
                             const std::function<std::uint64_t(const DistantCluster&)>& late_ms) {
    DistantCluster cluster(round_trips_ms);
    cluster.read_loops(callers);
    measure_after(cluster, 200, 200);
    const std::size_t healthy = cluster.counts.completed;
    cluster.late_ms = [&](std::size_t replica) { return replica == 0 ? late_ms(cluster) : 0; };
    measure_after(cluster, 500, 2'000);
    EXPECT_EQ(cluster.counts.failed, 0U);
    return 10 * cluster.counts.completed / healthy;
}

TEST(ClientReadSlowReplica, costs_at_most_5_percent_of_the_read_throughput) {
    for (const std::size_t callers : {1U, 4U}) {
        for (const std::uint64_t ms : {1U, 12U, 19U, 1'000U}) {
            EXPECT_GE(percent_of_reads(all_at(2), callers, [ms](const auto&) { return ms; }), 95U) << ms;
        }
        std::size_t asked = 0;
        EXPECT_GE(percent_of_reads(all_at(2), callers, [&](const auto&) { return ++asked % 10 == 0 ? 19U : 0U; }), 95U);
        // It responds promptly to the first reads after it was left out.
        std::uint64_t asked_ms = 0;
        const auto adaptive = [&](const DistantCluster& cluster) {
            asked = cluster.scripted.now_ms > asked_ms + 50 ? 0 : asked + 1;
            asked_ms = cluster.scripted.now_ms;
            return asked > 20 ? 19U : 0U;
        };
        EXPECT_GE(percent_of_reads(all_at(2), callers, adaptive), 95U);
    }
}

TEST(ClientReadSlowReplica, reads_move_to_a_more_distant_replica_only_if_it_responds_sooner) {
    DistantCluster cluster({2, 2, 2, 80});
    cluster.late_ms = [](std::size_t replica) { return replica == 0 ? 12 : 0; };
    cluster.read_loops(16);
    measure_after(cluster, 500, 2'000);
    EXPECT_EQ(cluster.counts.reads[3], 0U);

    DistantCluster near({2, 2, 2, 4});
    near.late_ms = [](std::size_t replica) { return replica == 0 ? 18 : 0; };
    near.read_loops(16);
    measure_after(near, 2'000, 500);
    EXPECT_LT(mean_latency_ms(near), 10U);
}

TEST(ClientReadSlowReplica, gets_an_equal_share_of_reads_after_it_recovers_despite_jitter) {
    DistantCluster cluster(all_at(2));
    cluster.read_loops(8);
    cluster.late_ms = [](std::size_t replica) { return replica == 0 ? 12 : 0; };
    measure_after(cluster, 200, 200);
    EXPECT_LT(cluster.counts.reads[0], 10U);
    std::minstd_rand random(static_cast<std::uint32_t>(cluster.scripted.now_ms));
    cluster.late_ms = [&](std::size_t) { return random() % 3; };
    measure_after(cluster, 500, 1'000);
    for (const std::size_t reads : cluster.counts.reads) {
        EXPECT_NEAR(static_cast<double>(reads), 0.75 * static_cast<double>(cluster.counts.completed), 8);
    }
}

// Returns the rate of reads with the fault, in percent of the rate while replica 0 is switched off.
std::size_t percent_of_absence(std::size_t callers, const std::function<void(DistantCluster&)>& load,
                               const std::function<void(DistantCluster&)>& fault) {
    const auto completed = [&](const std::function<void(DistantCluster&)>& change) {
        DistantCluster cluster(all_at(2));
        load(cluster);
        change(cluster);
        cluster.read_loops(callers);
        measure_after(cluster, 1'000, 3'000);
        EXPECT_EQ(cluster.counts.failed, 0U);
        return cluster.counts.completed;
    };
    return 100 * completed(fault) / completed([](DistantCluster& cluster) { cluster.scripted.disconnect(0); });
}

TEST(ClientReadSlowReplica, does_not_stall_reads_that_are_retried_after_responses_disagree) {
    // A write overtakes every seventh read, so that only replica 3 has executed it in the first round.
    const auto writes = [](DistantCluster& cluster) {
        cluster.alter = [](std::size_t replica, const wire::Read& request, DistantCluster::Response& response) {
            if (replica == 3 && request.nonce % 7 == 0 && request.min_executed.value == 0) {
                response = {"newer", 11, 11};
            }
        };
    };
    for (const std::uint64_t late_ms : {290U, 60'000U}) {
        const auto late = [late_ms](DistantCluster& cluster) {
            cluster.late_ms = [late_ms](std::size_t replica) { return replica == 0 ? late_ms : 0; };
        };
        EXPECT_GE(percent_of_absence(4, writes, late), 70U) << late_ms;
    }
}

TEST(ClientReadSlowReplica, an_unresponsive_replica_gets_no_reads_even_if_the_latency_of_the_others_fluctuates) {
    DistantCluster cluster(all_at(2));
    std::minstd_rand random(static_cast<std::uint32_t>(cluster.scripted.now_ms));
    cluster.late_ms = [&](std::size_t) { return random() % 8; };
    cluster.ignores_reads = 0;
    cluster.read_loops(8);
    measure_after(cluster, 500, 2'000);
    EXPECT_EQ(cluster.counts.reads[0], 0U);
    EXPECT_GT(cluster.counts.completed, 1'000U);
}

TEST(ClientReadSlowReplica, cannot_cut_read_throughput_much_by_alternating_false_and_slow_responses) {
    const auto large = [](DistantCluster& cluster) { cluster.result_bytes = 40'000; };
    // It lies promptly in one read of 65, after which the next 64 go to all replicas. In those, it is a slow source.
    const auto lies_or_delays = [](DistantCluster& cluster) {
        const auto is_lying = std::make_shared<bool>(false);
        cluster.late_ms = [is_lying, asked = 0U](std::size_t replica) mutable {
            *is_lying = replica == 0 ? ++asked > 64 && asked % 65 == 0 : *is_lying;
            return replica == 0 && !*is_lying ? 95U : 0U;
        };
        cluster.alter = [is_lying](std::size_t replica, const wire::Read&, DistantCluster::Response& response) {
            if (replica == 0 && *is_lying) {
                response = {"wrong", 10, 1'000};
            }
        };
    };
    EXPECT_GE(percent_of_absence(1, large, lies_or_delays), 70U);
}

TEST(ClientReadByzantineReplica, gets_no_more_reads_after_sending_a_result_above_the_requested_size) {
    DistantCluster cluster(all_at(2));
    cluster.result_bytes = 4'096;
    cluster.alter = [](std::size_t replica, const wire::Read& request, DistantCluster::Response& response) {
        if (replica == 0 && request.want_result && request.result_bytes_max == SessionOptions().read_small_bytes) {
            response = {std::string(40'000, 'x'), 10, 0, true};
        }
    };
    cluster.read_loops(64);
    measure_after(cluster, 200, 100);
    EXPECT_EQ(cluster.counts.reads[0], 0U);
    EXPECT_EQ(mean_latency_ms(cluster), 2U);
}

TEST(ClientWanReads, a_large_result_in_transit_is_not_requested_again_when_replicas_send_conflicting_digests) {
    DistantCluster cluster(all_at(2));
    cluster.bytes_per_ms = 10'000;
    cluster.result_bytes = 1'000'000;
    cluster.alter = [](std::size_t replica, const wire::Read&, DistantCluster::Response& response) {
        response.value.front() = static_cast<char>('0' + replica);
    };
    cluster.read_loops(1);
    cluster.run(90);
    EXPECT_EQ(cluster.counts.result_bytes, 1'000'000U) << "the result is requested once";
}

TEST(ClientWanReads, the_limit_on_reads_in_flight_grows_with_the_round_trip_time) {
    DistantCluster cluster(all_at(300));
    cluster.read_loops(1'000);
    cluster.run(320);
    EXPECT_EQ(cluster.counts.completed, 1'000U);
}

TEST(ClientWanReads, a_large_result_is_transferred_only_once_on_a_low_bandwidth_connection) {
    DistantCluster cluster(all_at(80));
    cluster.bytes_per_ms = ten_mbit;
    cluster.result_bytes = 1'000'000;
    cluster.read_loops(1);
    cluster.run(4'000);
    EXPECT_EQ(cluster.counts.completed, 4U);
    EXPECT_EQ(cluster.counts.result_bytes, 5'000'000U);
}

TEST(ClientWanReads, large_results_queued_on_a_slow_connection_are_not_requested_again) {
    DistantCluster cluster(all_at(80));
    cluster.bytes_per_ms = ten_mbit;
    cluster.result_bytes = 1'000'000;
    cluster.read_loops(4);
    cluster.run(4'000);
    EXPECT_LE(cluster.counts.result_bytes, (cluster.counts.completed + 4) * 1'000'000);
}

TEST(ClientWanReads, a_false_small_result_does_not_cause_a_second_download_of_a_large_one) {
    std::size_t lies = 0;
    for (const std::size_t liar : {0U, 2U, 3U}) {  // Replica 1 is the source.
        DistantCluster cluster(all_at(80));
        cluster.bytes_per_ms = ten_mbit;
        cluster.result_bytes = 3'000'000;
        cluster.alter = [&](std::size_t replica, const wire::Read& read, DistantCluster::Response& response) {
            if (replica == liar && read.nonce > 1) {
                response.value = "small";
                ++lies;
            }
        };
        cluster.read_loops(1);
        cluster.run(2'200);
        EXPECT_EQ(cluster.counts.result_bytes, 3'000'000U) << liar;
    }
    EXPECT_GT(lies, 0U);
}

TEST(ClientWanReads, the_timeout_for_a_silent_replica_depends_on_the_actual_result_size) {
    for (const std::size_t bytes : {40'000U, 200'000U}) {
        for (const bool is_written : {false, true}) {
            DistantCluster cluster(all_at(80));
            cluster.result_bytes = bytes;
            cluster.ignores_reads = 1;  // The source of the first read.
            cluster.alter = [&](std::size_t, const wire::Read& read, DistantCluster::Response& response) {
                response.value.front() = is_written && read.nonce > 1 ? 'n' : 'o';
            };
            cluster.read_loops(1);
            cluster.run(500);
            ASSERT_EQ(cluster.counts.completed, 0U);
            cluster.run(is_written ? 2'000 : 1'000);
            if (is_written) {
                EXPECT_GT(cluster.counts.sent_bytes, 0U) << "consensus chooses a revision for " << bytes;
            } else {
                EXPECT_GT(cluster.counts.completed, 0U) << bytes;
            }
        }
    }
}

TEST(ClientWanReads, a_silent_replica_cannot_use_its_transfer_time_after_the_cluster_turns_out_to_be_near) {
    DistantCluster cluster(all_at(80));
    cluster.result_bytes = 40'000;
    cluster.ignores_reads = 1;  // The source of the first read.
    cluster.read_loops(1);
    cluster.run(100);
    cluster.round_trips_ms = all_at(0);
    for (std::uint16_t replica = 0; replica < 4; ++replica) {
        cluster.scripted.session.measured(ReplicaIndex(replica), 100);
    }
    ASSERT_EQ(cluster.counts.completed, 0U);
    cluster.run(400);
    EXPECT_GT(cluster.counts.completed, 0U);
}

TEST(ClientWanReads, the_retry_delay_after_busy_responses_excludes_the_result_transfer_time) {
    DistantCluster distant(all_at(80));
    ScriptedCluster& cluster = distant.scripted;
    cluster.read(key_range("k"));
    auto requests = cluster.take_reads();
    std::erase_if(requests, [](const auto& each) { return each.second.nonce >= ReplicaDistances::first_probe_nonce; });
    ASSERT_EQ(requests.size(), 4U);
    // The source's result is large, and the votes of a quorum are missing.
    const Bytes large = ScriptedCluster::value_result("k", std::string(40'000, 'v'));
    cluster.answer_read(requests[0].first, requests[0].second, large, 10, 10);
    for (std::size_t i = 1; i < requests.size(); ++i) {
        cluster.refuse_read(requests[i].first, requests[i].second, wire::RefusalCode::busy);
    }
    cluster.advance(200);
    const auto again = cluster.take_reads();
    EXPECT_EQ(std::ranges::count(again, requests[0].second.nonce, [](const auto& each) { return each.second.nonce; }),
              3);
}

}  // namespace
}  // namespace loyal::client
