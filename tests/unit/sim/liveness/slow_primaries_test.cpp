// Measures what f Byzantine primaries in a row cost with the default timers, over at least one round of turns.
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/world.h"

namespace loyal::sim {
namespace {

struct LoadRow {
    const char* name = "";
    std::size_t replicas = 0;
    std::string geography;  // "80ms" has 10 Mbit/s.
    std::size_t callers = 0, value_bytes = 0;
    std::uint64_t pause_ms = 0, seconds = 0;
    const char* fault = "";  // slow-primary=1 delays each block by 400 ms.
    double reference = 0;    // Writes per second before turns had a deadline (rule L5).

    friend std::ostream& operator<<(std::ostream& out, const LoadRow& row) { return out << row.name; }
};

const std::vector<LoadRow> load_rows{
    {"lan_40_ms", 4, "lan", 1, 100, 200, 125, "slow-primary=0.1", 4.75},
    {"lan_320_ms", 4, "lan", 1, 100, 200, 125, "slow-primary=0.8", 4.73},
    {"lan_64_callers", 4, "lan", 64, 1'000, 1'000, 125, "slow-primary=0.8", 59.87},
    {"lan_30_kb", 4, "lan", 8, 30'000, 500, 125, "slow-primary=1.1", 13.74},
    {"lan_240_kb", 7, "lan", 1, 240'000, 2'000, 220, "slow-primary=1.1", 0.47},
    {"world_320_ms", 4, "world", 1, 100, 0, 125, "slow-primary=0.8", 3.61},
    {"world_440_ms", 4, "world", 1, 100, 0, 125, "slow-primary=1.1", 4.21},
    {"world_16_callers", 4, "world", 16, 4'000, 0, 125, "slow-primary=1", 54.35},
    {"slow_40_kb", 7, "80ms", 1, 40'000, 0, 220, "slow-primary=2", 2.04},
    {"slow_1500_kb_of_4", 4, "80ms", 1, 1'500'000, 0, 300, "slow-primary=10", 0.17},
    {"slow_1500_kb_of_7", 7, "80ms", 1, 1'500'000, 0, 300, "slow-primary=10", 0.09},
    {"slow_1500_kb_ignored", 7, "80ms", 1, 1'500'000, 0, 300, "censor=client:c0", 0.08},
};

Scenario scenario_of(const LoadRow& row) {
    Mix mix;
    mix.kind = MixKind::load;
    mix.geography = row.geography;
    if (row.geography == "80ms") {
        mix.mbit = 10;
    }
    mix.load.replicas = row.replicas;
    mix.load.callers = row.callers;
    mix.load.value_bytes = row.value_bytes;
    mix.load.pause_ms = row.pause_ms;
    mix.load.seconds = row.seconds;
    mix.load.fault = row.fault;
    mix.load.faulty_count = (row.replicas - 1) / 3;
    mix.load.faulty = static_cast<std::uint16_t>(row.replicas - mix.load.faulty_count);
    Scenario scenario = make_scenario(1, mix);
    // Flushes, checkpoints and scrubs of the state would only cost CPU time.
    scenario.disk.write_back_us = 10'000 * second;
    scenario.disk.write_back_bytes = std::size_t{1} << 32U;
    scenario.log_bytes_min = std::uint64_t{1} << 40U;
    return scenario;
}

class SimSlowByzantinePrimaries : public ::testing::TestWithParam<LoadRow> {};

TEST_P(SimSlowByzantinePrimaries,
       slow_byzantine_primaries_leave_latency_bounded_and_throughput_at_the_recorded_baseline) {
    const LoadRow& row = GetParam();
    if (row.value_bytes > 4'000 && std::getenv("LOYAL_LONG") == nullptr) {
        GTEST_SKIP() << "slow: runs with LOYAL_LONG=1";
    }
    crypto::initialize();
    RunOptions options;
    options.go_on = true;
    const RunResult result = run_scenario(scenario_of(row), options);
    const RunNumbers& numbers = result.numbers;
    std::cout << row << ": " << numbers.performance.per_second << " writes/s, longest " << numbers.slowest_us / ms
              << " ms, " << numbers.view_ends.faulty << " traitors replaced\n";
    EXPECT_EQ(result.failure, "");
    EXPECT_GT(numbers.bounded_us, (row.seconds - 1) * second) << "the bound must apply throughout";
    EXPECT_GE(numbers.performance.per_second, 0.97 * row.reference);
    if (row.geography == "lan") {
        EXPECT_GE(numbers.view_ends.faulty, (row.replicas - 1) / 3) << "every traitor must be replaced";
    }
}

INSTANTIATE_TEST_SUITE_P(Table, SimSlowByzantinePrimaries, ::testing::ValuesIn(load_rows),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace loyal::sim
