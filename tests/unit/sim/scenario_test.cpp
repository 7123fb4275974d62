#include "sim/scenario.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "sim/generator.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t seed_count = 2'000;

// What is ordered, without who and how much.
std::string name_of(const faults::Order& order) {
    if (const auto* fault = std::get_if<faults::Fault>(&order.what)) {
        return std::holds_alternative<faults::Mend>(*fault) ? line_of(*fault) : std::string(device_of(*fault));
    }
    static const std::map<faults::Machine::Kind, std::string> names{
        {faults::Machine::Kind::kill, "kill"},
        {faults::Machine::Kind::power_cut, "power-cut"},
        {faults::Machine::Kind::start, "start"},
        {faults::Machine::Kind::save_disk, "save-disk"},
        {faults::Machine::Kind::lose_disk, "lose-disk"},
        {faults::Machine::Kind::roll_back_disk, "roll-back-disk"},
        {faults::Machine::Kind::heal, "heal"}};
    return names.at(std::get<faults::Machine>(order.what).kind);
}

TEST(SimScenarioGeneratorTest, a_seed_always_generates_the_same_scenario) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        EXPECT_EQ(describe(make_scenario(seed)), describe(make_scenario(seed)));
    }
}

TEST(SimScenarioGeneratorTest, generated_scenarios_cover_all_cluster_configurations_and_fault_kinds) {
    std::set<std::pair<consensus::FaultModel, std::size_t>> shapes;
    std::set<std::uint64_t> windows;
    std::set<SimFault::Kind> kinds;
    std::set<std::string> orders;
    const auto note = [&](const PlannedFault& planned) {
        if (const auto* own = std::get_if<SimFault>(&planned.what)) {
            kinds.insert(own->kind);
        } else {
            orders.insert(name_of(std::get<faults::Order>(planned.what)));
        }
    };
    std::size_t calm = 0;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario scenario = make_scenario(seed);
        shapes.emplace(scenario.fault_model, scenario.n);
        windows.insert(scenario.window);
        calm += scenario.plan.empty() ? 1 : 0;
        std::for_each(scenario.plan.begin(), scenario.plan.end(), note);
    }
    EXPECT_EQ(shapes.size(), 7U);
    EXPECT_EQ(windows, (std::set<std::uint64_t>{1, 2, 4, 8}));
    Mix disks;
    disks.disk_faults = true;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const std::vector<PlannedFault> plan = make_scenario(seed, disks).plan;
        std::for_each(plan.begin(), plan.end(), note);
    }
    EXPECT_EQ(kinds.size(), static_cast<std::size_t>(SimFault::Kind::heal_clients) + 1);
    EXPECT_EQ(orders,
              (std::set<std::string>{"clock", "clock mend", "disk", "fault", "fault none", "kill", "lose-disk", "net",
                                     "net heal", "pause", "power-cut", "roll-back-disk", "save-disk", "start"}));
    EXPECT_GT(calm, 50U);
}

TEST(SimScenarioGeneratorTest, every_scenario_keeps_the_assumptions_of_the_protocol) {
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario s = make_scenario(seed);
        EXPECT_TRUE(s.quorum().is_sound());
        EXPECT_LE(s.traitors.size(), s.quorum().fb);
        EXPECT_EQ(s.clocks.size(), s.n);
        for (const ClockShape& a : s.clocks) {
            for (const ClockShape& b : s.clocks) {
                EXPECT_LE(std::abs(a.offset_ms - b.offset_ms), static_cast<std::int64_t>(s.core.precision_ms));
            }
        }
        TimeUs last = 0;
        for (const PlannedFault& planned : s.plan) {
            EXPECT_GE(planned.at, last);
            EXPECT_LT(planned.at, s.faults_end_us);
            last = planned.at;
        }
    }
}

TEST(SimScenarioGeneratorTest, all_timing_and_failure_models_are_generated_and_can_be_selected) {
    std::set<std::pair<Timing, Failures>> drawn;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario s = make_scenario(seed);
        drawn.emplace(s.timing, s.failures);
        EXPECT_EQ(s.fault_model == consensus::FaultModel::byzantine, s.failures == Failures::byzantine);
        EXPECT_EQ(s.scheming != Scheming::none, s.timing == Timing::asynchronous);
    }
    EXPECT_EQ(drawn.size(), 9U);
    Mix mix;
    mix.timing = Timing::asynchronous;
    mix.failures = Failures::crash_stop;
    for (std::uint64_t seed = 1; seed <= 100; ++seed) {
        const Scenario s = make_scenario(seed, mix);
        EXPECT_EQ(s.timing, Timing::asynchronous);
        EXPECT_EQ(s.failures, Failures::crash_stop);
    }
}

// Those who end for good and those who lie are at most f together, in every model: nobody makes up for them.
TEST(SimScenarioGeneratorTest, permanent_crashes_count_toward_the_fault_limit) {
    std::size_t stopped_in_all = 0, with_f_stopped = 0;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario s = make_scenario(seed);
        std::set<std::uint16_t> stopped;
        for (const PlannedFault& planned : s.plan) {
            if (const auto* own = std::get_if<SimFault>(&planned.what)) {
                if (own->kind == SimFault::Kind::crash_for_good) {
                    stopped.insert(own->a);
                }
            } else if (s.failures == Failures::crash_stop) {
                const std::string name = name_of(std::get<faults::Order>(planned.what));
                EXPECT_TRUE(name != "start" && name != "power-cut") << "seed " << seed;
            }
        }
        EXPECT_LE(stopped.size() + s.traitors.size(), s.quorum().f) << "seed " << seed;
        stopped_in_all += stopped.size();
        with_f_stopped += stopped.size() == s.quorum().f ? 1 : 0;
        if (s.failures == Failures::crash_recovery) {
            EXPECT_TRUE(stopped.empty());
        }
    }
    EXPECT_GT(stopped_in_all, 50U);
    EXPECT_GT(with_f_stopped, 20U);
}

// A bound that always holds: nothing is lost, nothing is late, nobody is slow and no clock is wrong.
TEST(SimScenarioGeneratorTest, synchronous_scenarios_have_no_network_or_clock_faults) {
    using Own = SimFault::Kind;
    const std::set<Own> allowed{Own::crash_midway,   Own::crash_in_sync,   Own::crash_for_good, Own::fail_sync,
                                Own::crash_entering, Own::hostile_episode, Own::remove_hostile, Own::upgrade};
    const std::set<std::string> allowed_orders{"kill", "power-cut", "start", "fault", "fault none", "disk"};
    Mix mix;
    mix.timing = Timing::synchronous;
    std::size_t faults = 0;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario s = make_scenario(seed, mix);
        EXPECT_EQ(s.quality.loss_ppm + s.quality.slow_ppm + s.quality.corrupt_ppm, 0U);
        EXPECT_LE(s.quality.delay_min_us + s.quality.delay_spread_us, 2 * ms);
        for (const PlannedFault& planned : s.plan) {
            const auto* own = std::get_if<SimFault>(&planned.what);
            EXPECT_TRUE(own != nullptr ? allowed.contains(own->kind)
                                       : allowed_orders.contains(name_of(std::get<faults::Order>(planned.what))))
                << text_of(planned);
        }
        faults += s.plan.size();
    }
    EXPECT_GT(faults, seed_count);
}

TEST(SimScenarioGeneratorTest, a_constant_load_phase_is_generated_for_the_steady_scenario_type_but_not_by_default) {
    Mix steady;
    steady.kind = MixKind::steady;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        EXPECT_EQ(make_scenario(seed).steady_us, 0U);
        const Scenario s = make_scenario(seed, steady);
        EXPECT_GT(s.steady_us, 0U);
        EXPECT_EQ(s.ending, Ending::recover);
    }
    EXPECT_EQ(conflicting_option(steady), nullptr);
    steady.disk_faults = true;
    EXPECT_STREQ(conflicting_option(steady), "--disk-faults");
}

TEST(SimScenarioGeneratorTest, scenarios_favor_the_newest_state_format_and_feature_version_but_cover_all_older_ones) {
    using consensus::StateFormat;
    std::map<std::pair<StateFormat, std::uint8_t>, std::uint64_t> drawn;
    std::uint64_t tree_upgrades = 0;
    for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
        const Scenario s = make_scenario(seed);
        ++drawn[{s.state_format, s.core.feature_version}];
        const bool upgrades = std::ranges::any_of(s.plan, [](const PlannedFault& planned) {
            const auto* fault = std::get_if<SimFault>(&planned.what);
            return fault != nullptr && fault->kind == SimFault::Kind::upgrade;
        });
        tree_upgrades += upgrades && s.state_format == StateFormat::tree ? 1U : 0U;
    }
    EXPECT_GT((drawn[{StateFormat::tree, consensus::feature_version_newest}]), seed_count * 6 / 10);
    EXPECT_GT(tree_upgrades, seed_count / 50);
    for (std::uint8_t version = 0; version <= consensus::feature_version_newest; ++version) {
        EXPECT_TRUE(drawn.contains({StateFormat::linked_tables, version})) << +version;
        EXPECT_EQ(drawn.contains({StateFormat::tree, version}), version >= consensus::feature_version_tree) << +version;
    }
}

TEST(SimScenarioGeneratorTest,
     the_uniform_option_gives_every_seed_the_same_cluster_size_client_count_and_heartbeat_interval) {
    Mix mix;
    mix.uniform = true;
    for (const Failures failures : {Failures::crash_stop, Failures::crash_recovery, Failures::byzantine}) {
        mix.failures = failures;
        for (std::uint64_t seed = 1; seed <= 50; ++seed) {
            const Scenario s = make_scenario(seed, mix);
            EXPECT_EQ(s.n, failures == Failures::byzantine ? 4U : 3U);
            EXPECT_EQ(s.workload.clients, WorkloadShape().clients);
            EXPECT_EQ(s.core.heartbeat_ms, consensus::Options().heartbeat_ms);
        }
    }
}

}  // namespace
}  // namespace loyal::sim
