// Silent connections, corrected clocks and slow disks. The swarm must find the defect when the rule for one of them is
// disabled.
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/host_faults.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

void disable(Scenario& scenario, const std::vector<std::string>& rules) {
    scenario.core.rules_off = scenario.state_rules_off = rules;
}

struct HostRule {
    std::string name;
    std::vector<std::string> rules_off;
    std::string reason;  // Part of the failure.
    MixKind mix = MixKind::ordinary;
    std::uint64_t seeds = 0;
};
void PrintTo(const HostRule& rule, std::ostream* out) {
    *out << rule.name;
}

class SimHostSafeguardMutation : public ::testing::TestWithParam<HostRule> {};

// The first seed is arbitrary: each budget is at least ten times the mean number of seeds that a search needs.
TEST_P(SimHostSafeguardMutation, the_simulator_finds_a_failing_seed_when_a_protocol_safeguard_is_disabled) {
    crypto::initialize();
    SwarmOptions options;
    options.first = 1'000'000;
    options.seeds = GetParam().seeds;
    options.failures_max = 1;
    options.mix.kind = GetParam().mix;
    options.edit = [](Scenario& scenario) { disable(scenario, GetParam().rules_off); };
    // The missing rule can have other consequences too, so the search continues until it finds the expected one.
    for (bool is_expected = false; !is_expected;) {
        const SwarmReport report = run_swarm(options);
        ASSERT_FALSE(report.failures.empty()) << report.ran << " seeds passed";
        const SwarmFailure& found = report.failures.front();
        EXPECT_EQ(run_scenario(make_scenario(found.seed, options.mix)).failure, "") << found.seed;
        is_expected = found.reason.find(GetParam().reason) != std::string::npos;
        options.seeds -= found.seed + 1 - options.first;
        options.first = found.seed + 1;
    }
}

INSTANTIATE_TEST_SUITE_P(Swarm, SimHostSafeguardMutation,
                         ::testing::Values(HostRule{"silence", {"W4"}, "LIVENESS", MixKind::ordinary, 2'000},
                                           HostRule{"clocks", {"H6"}, "wrong time", MixKind::ordinary, 2'000},
                                           HostRule{"disks", {"T8-disk"}, "VIEW CHANGE", MixKind::slow_disks, 30}),
                         [](const auto& one) { return one.param.name; });

TEST(SimHostFaults, the_cluster_recovers_from_wrong_wall_clocks_only_if_cluster_time_is_allowed_to_jump) {
    crypto::initialize();
    const auto sets_clocks = [](const PlannedFault& planned) {
        const auto* fault = std::get_if<SimFault>(&planned.what);
        return fault != nullptr && fault->kind == SimFault::Kind::set_wall_clocks;
    };
    std::size_t ran = 0;
    bool needs_steps = false;
    for (std::uint64_t seed = 1; seed <= 1'500; ++seed) {
        if (Scenario scenario = make_scenario(seed); std::ranges::any_of(scenario.plan, sets_clocks)) {
            ++ran;
            EXPECT_EQ(run_scenario(scenario).failure, "") << seed;
            disable(scenario, {"H6"});
            needs_steps = needs_steps || !run_scenario(scenario).failure.empty();
        }
    }
    EXPECT_GE(ran, 10U);
    EXPECT_TRUE(needs_steps);
}

TEST(SimHostFaults, default_scenarios_include_silent_connections_and_slow_or_stalling_disks) {
    std::size_t silent = 0, slow = 0, stalling = 0;
    for (std::uint64_t seed = 1; seed <= 2'000; ++seed) {
        const Scenario scenario = make_scenario(seed);
        bool is_silent = false;
        std::optional<TimeUs> delayed_at;
        for (const PlannedFault& planned : scenario.plan) {
            is_silent = is_silent || silence_max_us(scenario, planned) > 0;
            const auto* order = std::get_if<faults::Order>(&planned.what);
            const auto* fault = order == nullptr ? nullptr : std::get_if<faults::Fault>(&order->what);
            if (fault != nullptr && std::holds_alternative<faults::Disk>(*fault) && order->who.everybody()) {
                delayed_at = planned.at;
            }
        }
        silent += is_silent ? 1 : 0;
        slow += delayed_at == 6 * ms ? 1 : 0;
        stalling += delayed_at > 6 * ms ? 1 : 0;
    }
    EXPECT_GT(silent, 30U);
    EXPECT_GT(slow, 20U);
    EXPECT_GT(stalling, 20U);
}

class SimSilentConnection : public ::testing::TestWithParam<std::tuple<SimFault::Kind, Silenced>> {};

// The proxy dies before the first check of its connections, and after the client has opened its watches.
TEST_P(SimSilentConnection, a_silent_connection_is_replaced_in_time_only_if_keepalives_are_enabled) {
    crypto::initialize();
    Mix mix;
    mix.uniform = true;
    mix.timing = Timing::synchronous;
    mix.failures = Failures::byzantine;
    mix.watches = 4;
    Scenario scenario = make_scenario(1, mix);
    scenario.traitors.clear();
    const auto [kind, directions] = GetParam();
    scenario.plan = {{900 * ms, SimFault{kind, 0, 0, 0b1111, static_cast<std::int64_t>(directions)}}};
    scenario.runs_keepalives = true;
    scenario.recovery_max_us = silence_max_us(scenario, scenario.plan.front());
    EXPECT_EQ(run_scenario(scenario).failure, "");
    disable(scenario, {"W4"});
    // A replica that can only receive still executes every block, so no checker notices it.
    if (kind == SimFault::Kind::silence_client || directions != Silenced::outgoing) {
        EXPECT_NE(run_scenario(scenario).failure.find("LIVENESS"), std::string::npos);
    }
}

INSTANTIATE_TEST_SUITE_P(Connections, SimSilentConnection,
                         ::testing::Combine(::testing::Values(SimFault::Kind::silence_peers,
                                                              SimFault::Kind::silence_client),
                                            ::testing::Values(Silenced::both, Silenced::outgoing, Silenced::incoming)));

// Replicas 0 and 1, and a client with the address 2.
class SimKeepaliveHealthyConnections : public ::testing::Test {
 protected:
    static Scenario with_keepalives() {
        Scenario scenario;
        scenario.runs_keepalives = true;
        return scenario;
    }
    void run_for(TimeUs time) {
        while (scheduler_.now() < time && scheduler_.step()) {
        }
    }

    Scheduler scheduler_;
    Network network_{scheduler_, Random(1), 3};
    Trace trace_{scheduler_};
    std::size_t closed_ = 0;
    std::vector<std::string> violations_;
    Connections connections_{with_keepalives(),
                             {scheduler_, network_, trace_, 2, [](ProcessIndex) { return false; },
                              [this](ProcessIndex, ProcessIndex) { ++closed_; },
                              [this](const std::string& what) { violations_.push_back(what); }}};
};

TEST_F(SimKeepaliveHealthyConnections, stay_open_during_a_one_minute_transfer_and_an_idle_minute) {
    std::size_t delivered = 0;
    connections_.open(0, 1);
    connections_.open(0, 2);
    for (const auto& [from, to] : {std::pair<ProcessIndex, ProcessIndex>{0, 1}, {2, 0}}) {
        faults::LinkFault slow;
        slow.rate_bytes_s = 16'000;
        network_.set_fault(from, to, slow);
        connections_.send(from, to, [&](const Arrival&) { ++delivered; }, {1'000'000});
    }
    run_for(120 * second);
    EXPECT_EQ(delivered, 2U);
    EXPECT_EQ(closed_, 0U);
}

TEST_F(SimKeepaliveHealthyConnections, closing_a_healthy_connection_is_reported_as_a_keepalive_violation) {
    faults::LinkFault late;
    late.delay_ms = 20'000;
    network_.set_fault(0, 1, late);
    connections_.open(0, 1);
    run_for(30 * second);
    EXPECT_EQ(violations_, std::vector<std::string>{"KEEPALIVE: replica 1 closed its healthy connection to replica 0"});
}

}  // namespace
}  // namespace loyal::sim
