// Distance and bandwidth in the simulated network, and the checks that apply to runs with a geography.
#include <gmock/gmock.h>

#include <map>
#include <set>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/shrink.h"

namespace loyal::sim {
namespace {

using testing::HasSubstr;

// Three sites, 100 ms apart, with 8 Mbit/s each. Process 3 shares site 0.
class SimWanNetworkModelTest : public ::testing::Test {
 protected:
    static constexpr std::size_t megabyte = 1'000'000;
    static constexpr double megabyte_ms = 1'053;  // At the full rate, including packet headers.

    SimWanNetworkModelTest() {
        faults::Geography geography = faults::make_geography("100ms", 3).value();
        geography.mbits.assign(3, 8);
        network_.set_quality({.delay_min_us = 0, .delay_spread_us = 0});
        network_.set_geography(geography, {0, 1, 2, 0});
    }
    void send(const std::string& name, ProcessIndex from, ProcessIndex to, Payload payload) {
        const auto deliver = [this, name](const Arrival&) {
            arrival_ms_[name] = static_cast<double>(scheduler_.now()) / 1'000;
        };
        network_.send(from, to, deliver, std::move(payload));
    }
    void run() {
        while (scheduler_.step()) {
        }
    }

    Scheduler scheduler_;
    Network network_{scheduler_, Random(1), 4};
    std::map<std::string, double> arrival_ms_;
};

TEST_F(SimWanNetworkModelTest, a_fragmented_message_is_delivered_only_after_all_its_fragments_have_arrived) {
    network_.set_quality({.delay_min_us = 0, .delay_spread_us = 100 * ms, .ordered = false});
    std::vector<std::size_t> fragments(20);
    for (std::size_t i = 0; i < fragments.size(); ++i) {
        const auto count = [&, i](std::size_t, TimeUs) {
            EXPECT_FALSE(arrival_ms_.contains(std::to_string(i)));
            ++fragments[i];
        };
        send(std::to_string(i), 0, 1, {3 * Bandwidth::fragment_bytes, SendClass::relay, count});
    }
    run();
    EXPECT_EQ(arrival_ms_.size(), fragments.size());
    EXPECT_THAT(fragments, testing::Each(3U));
}

TEST_F(SimWanNetworkModelTest, hosts_at_one_site_share_its_uplink_bandwidth_but_local_traffic_does_not_use_it) {
    send("replica", 0, 1, {megabyte});
    send("client", 3, 2, {megabyte});
    send("local", 3, 0, {megabyte});
    send("inbound", 1, 0, {megabyte});
    run();
    EXPECT_NEAR(arrival_ms_.at("replica"), 50 + 2 * megabyte_ms, 5);
    EXPECT_NEAR(arrival_ms_.at("client"), 50 + 2 * megabyte_ms, 5);
    EXPECT_NEAR(arrival_ms_.at("inbound"), 50 + megabyte_ms, 5);
    EXPECT_EQ(arrival_ms_.at("local"), 0);
}

TEST_F(SimWanNetworkModelTest, downlink_bandwidth_unused_by_a_rate_limited_connection_goes_to_other_connections) {
    network_.set_fault(1, 0, {.rate_bytes_s = 200'000});
    send("limited", 1, 0, {megabyte});
    send("free", 2, 0, {megabyte});
    run();
    EXPECT_NEAR(arrival_ms_.at("free"), 50 + megabyte_ms / 0.8, 5);
}

TEST_F(SimWanNetworkModelTest, control_messages_wait_for_only_one_fragment_and_bulk_traffic_is_not_starved) {
    send("first", 0, 1, {megabyte, SendClass::proposal});
    send("second", 0, 1, {100, SendClass::proposal});
    send("blocks", 0, 1, {megabyte / 10, SendClass::bulk});
    send("vote", 0, 1, {100, SendClass::control});
    run();
    EXPECT_NEAR(arrival_ms_.at("vote"), 50 + 17, 1);
    EXPECT_LT(arrival_ms_.at("blocks"), 50 + megabyte_ms / 2);
    EXPECT_GT(arrival_ms_.at("second"), arrival_ms_.at("first"));
}

TEST_F(SimWanNetworkModelTest, a_paused_proposal_frees_its_bandwidth_and_does_not_block_other_traffic_classes) {
    send("held", 0, 1, {megabyte, SendClass::proposal});
    send("free", 0, 2, {megabyte, SendClass::proposal});
    network_.limit_proposals(0, 1, 0);
    send("relay", 0, 1, {100});
    run();
    EXPECT_NEAR(arrival_ms_.at("free"), 50 + megabyte_ms + 17, 5);
    EXPECT_TRUE(arrival_ms_.contains("relay"));
    EXPECT_EQ(network_.queued_bytes(0, 1, SendClass::proposal), megabyte - Bandwidth::fragment_bytes);
    network_.limit_proposals(0, 1, std::nullopt);
    run();
    EXPECT_TRUE(arrival_ms_.contains("held"));
}

TEST_F(SimWanNetworkModelTest, the_receiver_can_measure_the_rate_of_a_large_message) {
    std::size_t bytes = 0;
    TimeUs elapsed = 0;
    network_.set_fault(3, 0, {.rate_bytes_s = 100'000});
    send("large", 3, 0, {megabyte, SendClass::proposal, [&](std::size_t more, TimeUs time) {
                             EXPECT_TRUE(arrival_ms_.empty());
                             bytes += more;
                             elapsed += time;
                         }});
    run();
    EXPECT_EQ(bytes, megabyte - Bandwidth::fragment_bytes);
    EXPECT_EQ(bytes * second / elapsed, 100'000U);
}

TEST_F(SimWanNetworkModelTest, a_relayed_message_is_reported_as_being_sent_only_until_its_transfer_ends) {
    const auto relay = [](std::uint8_t content) {
        return Payload{megabyte, SendClass::relay, {}, std::make_shared<const Bytes>(megabyte, content)};
    };
    send("relay", 0, 1, relay(1));
    EXPECT_TRUE(network_.is_leaving(0, 1, relay(1)));
    EXPECT_FALSE(network_.is_leaving(0, 1, relay(2)));
    run();
    EXPECT_FALSE(network_.is_leaving(0, 1, relay(1)));
}

TEST_F(SimWanNetworkModelTest, closing_a_connection_frees_its_bandwidth_for_other_connections) {
    send("lost", 0, 1, {megabyte});
    send("other", 0, 2, {megabyte});
    network_.reset(1, 0);
    run();
    EXPECT_FALSE(arrival_ms_.contains("lost"));
    EXPECT_NEAR(arrival_ms_.at("other"), 50 + megabyte_ms, 5);
}

TEST(SimRunStatisticsTest, run_statistics_include_the_lowest_throughput_and_the_longest_gap_between_completions) {
    std::vector<Completion> completions;
    for (TimeUs at = 100 * ms; at <= 20 * second; at += 100 * ms) {
        if (at <= 8 * second || at > 12 * second) {
            completions.push_back({at, 7 * ms});
        }
    }
    const Performance performance = performance_of(completions, 0, 20 * second);
    EXPECT_DOUBLE_EQ(performance.per_second, 8);
    EXPECT_DOUBLE_EQ(performance.worst_per_second, 2);
    EXPECT_EQ(performance.gap_us, 4'100 * ms);
    EXPECT_EQ(performance.median_us, 7 * ms);
}

TEST(SimTrafficCheckerTest, accepts_one_copy_of_a_request_per_replica_and_reports_a_resend_to_all_replicas) {
    const Bytes content(1'000'000);
    wire::Submit submit;
    submit.envelope.count = 1;
    submit.envelope.bytes = content;
    TrafficChecker checker(4, true);
    checker.sent(submit, content.size());
    for (int backup = 0; backup < 3; ++backup) {
        checker.sent(consensus::Propose{}, content.size());
    }
    EXPECT_EQ(checker.check(1'000), std::nullopt);
    for (int backup = 0; backup < 3; ++backup) {
        checker.sent(submit, content.size());
    }
    EXPECT_THAT(checker.check(1'000).value_or(""), HasSubstr("TRAFFIC: 7000000 bytes were sent for 1000000"));
}

class SimWanClusterTest : public ::testing::Test {
 protected:
    SimWanClusterTest() { crypto::initialize(); }
    [[nodiscard]] static Reduction measurement(const std::string& geography, std::uint64_t seconds) {
        Reduction run;
        run.mix.kind = MixKind::load;
        run.mix.geography = geography;
        run.mix.load.seconds = seconds;
        run.mix.load.callers = 1;
        return run;
    }
};

TEST_F(SimWanClusterTest, the_checker_allows_replacing_a_correct_primary_only_if_it_is_far_from_all_other_replicas) {
    const auto replaced = [](const std::string& geography) {
        std::set<std::uint64_t> excused;
        for (std::uint64_t view = 0; view < 4; ++view) {
            const Scenario scenario = measurement(geography, 2).apply(1);
            const Disturbances disturbances(scenario);
            ViewChangeChecker checker(scenario, disturbances);
            for (std::uint64_t earlier = 0; earlier < view; ++earlier) {
                auto last = std::make_shared<consensus::Block>();
                last->header.view = consensus::View(earlier);
                last->header.flags = consensus::flag_end;
                checker.sent({}, consensus::Propose{last, {}}, 0);
            }
            if (!checker.entered(consensus::View(view + 1), 0)) {
                excused.insert(view);
            }
        }
        return excused;
    };
    EXPECT_THAT(replaced("world"), testing::IsEmpty());
    EXPECT_THAT(replaced("far"), testing::ElementsAre(3));
}

TEST_F(SimWanClusterTest,
       enabling_random_wan_topologies_affects_only_some_seeds_and_respects_rtt_and_bandwidth_limits) {
    Mix some;
    some.geography = Mix::geography_some;
    std::size_t drawn = 0, large = 0;
    for (std::uint64_t seed = 1; seed <= 600; ++seed) {
        const Scenario scenario = make_scenario(seed, some);
        if (!scenario.geography) {
            EXPECT_EQ(describe(scenario), describe(make_scenario(seed)));
            continue;
        }
        ++drawn;
        large += scenario.workload.large_writes.empty() ? 0U : 1U;
        EXPECT_LE(scenario.geography->longest_round_trip_ms(), 300U);
        EXPECT_THAT(scenario.geography->mbits, testing::Each(testing::Ge(10U)));
        EXPECT_THAT(describe(scenario), HasSubstr("round trips in ms"));
    }
    EXPECT_THAT(drawn, testing::AllOf(testing::Gt(25U), testing::Lt(75U)));
    EXPECT_GT(large, drawn / 2);
}

TEST_F(SimWanClusterTest, a_simulated_load_test_provides_its_replay_command_and_rejects_invalid_options) {
    Reduction run = measurement("world", 120);
    run.mix.load.fault = "censor=client:c0 reorder";
    EXPECT_TRUE(check_mix(run.mix).has_value());
    EXPECT_EQ(run.command(7),
              "loyal-sim run --seed 7 --mix load --geography world --seconds 120 --callers 1 "
              "--fault 'censor=client:c0 reorder'");
    for (const char* fault : {"lazy", "crash-stop", "mute-to=9", "collude=1"}) {
        run.mix.load.fault = fault;
        EXPECT_FALSE(check_mix(run.mix).has_value()) << fault;
    }
    EXPECT_THAT(check_mix(measurement("mars", 2).mix).error().message, HasSubstr("world, far, lan"));
}

TEST_F(SimWanClusterTest, a_load_run_injects_its_fault_into_the_requested_number_of_replicas) {
    Reduction run = measurement("80ms", 5);
    run.mix.load.replicas = 7;
    run.mix.load.fault = "censor=client:c0";
    run.mix.load.faulty_count = 2;
    EXPECT_THAT(run.apply(1).traitors, testing::ElementsAre(0, 1));
    EXPECT_THAT(run.command(1), HasSubstr("--faulty-count 2"));
    EXPECT_EQ(run_scenario(run.apply(1)).numbers.view, 2U);
    run.mix.load.faulty = 6;
    EXPECT_THAT(check_mix(run.mix).error().message, HasSubstr("--faulty-count must be from 1 to 1"));
}

TEST_F(SimWanClusterTest, a_large_write_on_a_slow_wan_causes_view_changes_or_excess_traffic_only_with_safeguards_off) {
    Reduction run = measurement("80ms", 6);
    run.mix.mbit = 20;
    run.mix.large_bytes = 1'000'000;
    const RunResult healthy = run_scenario(run.apply(1));
    EXPECT_TRUE(healthy.passed) << healthy.failure;
    EXPECT_GT(healthy.numbers.traffic.committed, 1'000'000U);

    run.rules_off = {"W1", "W2-quorum"};  // Serving a quorum first would just beat the shorter timeout.
    EXPECT_THAT(run_scenario(run.apply(1)).failure, HasSubstr("VIEW CHANGE: correct primary 0"));
    run.rules_off = {"N10-transit"};  // Backup replicas fetch the block that is already arriving.
    EXPECT_THAT(run_scenario(run.apply(1)).failure, HasSubstr("TRAFFIC"));
}

TEST_F(SimWanClusterTest, a_replica_that_fakes_recovery_cannot_starve_a_large_write) {
    Reduction run = measurement("80ms", 33);
    run.mix.mbit = 10;
    run.mix.large_bytes = 1'500'000;
    run.mix.load.pause_ms = 200;
    run.mix.load.fault = "usurp";
    run.mix.load.faulty = 2;
    const auto outcome = [&] {
        Scenario scenario = run.apply(1);
        scenario.core.recovery_rotation_ms = 2'000;
        return run_scenario(scenario);
    };
    const RunResult result = outcome();
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_GT(result.numbers.traffic.committed, 1'500'000U);
    run.rules_off = {"A4-longer"};
    EXPECT_THAT(outcome().failure, HasSubstr("LIVENESS: a request of client 1 has been pending"));
}

TEST_F(SimWanClusterTest, sending_a_large_block_to_a_quorum_first_shortens_the_pause_in_writes_without_extra_traffic) {
    for (const char* fault : {"", "silent"}) {
        Reduction run = measurement("80ms", 6);
        run.mix.mbit = 20;
        run.mix.large_bytes = 1'000'000;
        run.mix.load.fault = fault;
        run.mix.load.faulty = 1;
        const RunResult held = run_scenario(run.apply(1));
        run.rules_off = {"W2-quorum"};
        const RunResult equal = run_scenario(run.apply(1));
        EXPECT_TRUE(held.passed) << held.failure;
        EXPECT_LT(held.numbers.performance.gap_us + 200 * ms, equal.numbers.performance.gap_us) << fault;
        EXPECT_LT(held.numbers.traffic.to_replicas, equal.numbers.traffic.to_replicas + 100'000) << fault;
    }
}

// The primary delays each proposal by 100 ms, too little for any timeout. Backup replicas can time only the envelopes
// that they receive, and one in 64 is too few unless they ask the client for more copies.
TEST_F(SimWanClusterTest, a_slightly_slow_primary_is_replaced_only_if_backups_ask_clients_for_request_copies) {
    Reduction run = measurement("lan", 10);
    run.mix.load.pause_ms = 20;
    run.mix.load.fault = "slow-primary=0.25";
    const RunResult with_copies = run_scenario(run.apply(1));
    EXPECT_TRUE(with_copies.passed) << with_copies.failure;
    EXPECT_EQ(with_copies.numbers.view, 1U);
    EXPECT_LT(with_copies.numbers.performance.median_us, 10 * ms);

    run.rules_off = {"C2-copy"};
    const RunResult without_copies = run_scenario(run.apply(1));
    EXPECT_EQ(without_copies.numbers.view, 0U);
    EXPECT_GT(without_copies.numbers.performance.median_us, 90 * ms);
}

TEST_F(SimWanClusterTest, wan_regression_seeds_no_longer_cause_needless_view_changes_or_duplicate_block_transfers) {
    const std::map<std::uint64_t, std::string> seeds{
        {21, "a gap was requested from a peer that had just crashed"},
        {5'639, "an announced block was fetched before its first chunk"},
        {6'658, "the base was requested from peers that lacked it"},
        {22'041, "a restarted replica timed out before it knew a distance"},
        {779'011'855, "the new primary discarded a late proposal, and fetched it by ID and by range"},
        {779'019'223, "large relays on their way to the primary counted as a backlog"},
        {779'044'255, "two slow replicas fetched a block that the previous primary was still sending"}};
    for (const auto& [seed, cause] : seeds) {
        Reduction run;
        run.mix.geography = Mix::geography_some;
        // The format changes the schedule, so this includes the one in which the seed was found.
        for (const auto format : {consensus::StateFormat::linked_tables, consensus::StateFormat::tree}) {
            run.mix.state_format = format;
            const Scenario scenario = run.apply(seed);
            EXPECT_TRUE(scenario.geography) << seed;
            EXPECT_EQ(run_scenario(scenario).failure, "") << cause;
        }
    }
}

TEST_F(SimWanClusterTest, median_write_latency_is_two_network_round_trips) {
    const RunResult result = run_scenario(measurement("80ms", 2).apply(1));
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_NEAR(static_cast<double>(result.numbers.performance.median_us), 160'000, 5'000);
}

}  // namespace
}  // namespace loyal::sim
