// A fixture that simulates a whole cluster in which some replicas have Byzantine behaviors.
#pragma once

#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "planned.h"
#include "sim/generator.h"
#include "sim/world.h"

namespace loyal::sim {

class SimByzantineReplicaTest : public ::testing::Test {
 protected:
    SimByzantineReplicaTest() { crypto::initialize(); }

    struct Traitor {
        std::uint16_t replica;
        std::string fault;
    };
    // Returns a scenario whose only faults are the `traitors`. `seed` determines timers, network, disks and workload.
    [[nodiscard]] static Scenario betrayed(std::uint64_t seed, std::size_t n, const std::vector<Traitor>& traitors,
                                           consensus::FaultModel model = consensus::FaultModel::byzantine) {
        Mix mix;
        mix.basic = true;
        mix.timing = Timing::partial;
        mix.failures = model == consensus::FaultModel::byzantine ? Failures::byzantine : Failures::crash_recovery;
        Scenario scenario = make_scenario(seed, mix);
        scenario.fault_model = model;
        scenario.n = n;
        scenario.clocks.assign(n, ClockShape{});
        scenario.quality = scenario.storm = scenario.calm;
        scenario.workload.timeout_ms = 300'000;
        scenario.workload.operations = 20;
        scenario.workload.clients = 2;
        scenario.faults_end_us = 1'500 * ms;
        scenario.workload.think_us = 80 * ms;
        scenario.workload.greedy = false;
        scenario.steady_us = 0;
        scenario.plan.clear();
        scenario.traitors.clear();
        for (const Traitor& traitor : traitors) {
            scenario.traitors.push_back(traitor.replica);
            scenario.plan.push_back(planned(0, "fault", std::to_string(traitor.replica) + " " + traitor.fault));
        }
        return scenario;
    }
    // Partitions `replica` from the others between 200 ms and 900 ms, so that it has to catch up.
    static void leave_behind(Scenario& scenario, std::uint16_t replica) {
        scenario.plan.push_back({200 * ms, SimFault{SimFault::Kind::partition, 0, 0, std::uint32_t{1} << replica}});
        scenario.plan.push_back(planned(900 * ms, "net", "heal"));
    }
    [[nodiscard]] static RunNumbers contained(const Scenario& scenario) {
        const RunResult result = run_scenario(scenario);
        EXPECT_TRUE(result.passed) << describe(scenario) << result.failure;
        // Every operation must complete, and there must be more than the final ones sent after the faults end.
        EXPECT_EQ(result.numbers.completed, 1U) << describe(scenario);
        EXPECT_GT(result.numbers.done, scenario.workload.clients * scenario.workload.last_operations);
        EXPECT_EQ(result.numbers.disagreed, 0U);
        return result.numbers;
    }
};

}  // namespace loyal::sim
