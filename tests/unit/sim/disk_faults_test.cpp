// Disks that fail, rot, vanish or come back from the past, each alone in a quiet cluster: what was acknowledged stays,
// nobody signs what contradicts what it signed before, and everybody takes part again in the end (the checkers of a
// run). See protocol.md S1 to S6 and A1 to A6.
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/shrink.h"
#include "sim/swarm.h"
#include "sim/world.h"

#include "planned.h"
#include "sim/generator.h"
#include "tests/unit/tested_format.h"

namespace loyal::sim::disk_faults_test {
namespace {

using Kind = faults::Machine::Kind;

class SimDiskFaultRecoveryTest : public ::testing::TestWithParam<consensus::FaultModel> {
 protected:
    SimDiskFaultRecoveryTest() { crypto::initialize(); }
    // Nothing goes wrong in it. A checkpoint every four blocks, which the work makes many of.
    [[nodiscard]] static Scenario quiet(std::size_t n = 4) {
        Mix mix;
        mix.basic = true;
        mix.state_format = tested_format();
        mix.timing = Timing::partial;
        mix.failures = GetParam() == consensus::FaultModel::byzantine ? Failures::byzantine : Failures::crash_recovery;
        mix.disk_faults = true;
        Scenario scenario = make_scenario(1, mix);
        scenario.core = consensus::Options();
        scenario.core.progress_max_ms = 3'000;
        scenario.fault_model = GetParam();
        scenario.n = n;
        scenario.window = 1;
        scenario.checkpoint_interval = 4;
        scenario.clocks.assign(n, ClockShape{});
        scenario.plan.clear();
        scenario.traitors.clear();
        scenario.quality = scenario.storm = scenario.calm = LinkQuality{};
        scenario.disk = DiskShape{};
        scenario.workload = WorkloadShape();
        scenario.workload.operations = 40;
        scenario.workload.keys = 8;
        scenario.workload.timeout_ms = 300'000;
        scenario.faults_end_us = 3 * second;
        return scenario;
    }
    // So much is done in it that the logs no longer reach back to its first blocks.
    [[nodiscard]] static Scenario long_and_quiet() {
        Scenario scenario = quiet();
        scenario.workload.clients = 3;
        scenario.workload.operations = 90;
        scenario.workload.mix = {};
        scenario.workload.mix.puts = 90;
        scenario.faults_end_us = 4 * second;
        scenario.workload.think_us = 30'000;
        return scenario;
    }
    static PlannedFault order(TimeUs at, faults::Machine::Kind kind, std::uint16_t who, DiskPart part = DiskPart::all) {
        return {at, faults::Order{{faults::Who::Role::ids, {who}}, faults::Machine{kind, part}}};
    }
    static PlannedFault rot(TimeUs at, DiskPart part, bool hidden) {
        const std::uint16_t how = hidden ? 1 : 0;
        return {at, SimFault{SimFault::Kind::rot, 2, how, 0, static_cast<std::int64_t>(part)}};
    }
    static RunResult run(Scenario scenario, std::vector<PlannedFault> plan) {
        scenario.plan = std::move(plan);
        const RunResult result = run_scenario(scenario);
        EXPECT_TRUE(result.passed) << result.failure;
        return result;
    }
};

TEST_P(SimDiskFaultRecoveryTest, a_fault_free_run_takes_checkpoints_and_needs_no_state_transfer_or_recovery) {
    const RunResult result = run(quiet(), {});
    EXPECT_GE(result.numbers.checkpoint, 16U);
    EXPECT_EQ(result.numbers.installs, 0U);
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, a_replica_that_lost_its_disk_signs_nothing_until_it_has_recovered) {
    const RunResult result =
        run(quiet(), {order(1 * second, Kind::lose_disk, 2, DiskPart::all), order(1'100 * ms, Kind::start, 2)});
    EXPECT_EQ(result.numbers.amnesias, 1U);
}

TEST_P(SimDiskFaultRecoveryTest, a_replica_that_loses_its_disk_late_in_a_run_recovers_by_state_transfer) {
    const RunResult result = run(
        long_and_quiet(), {order(3'500 * ms, Kind::lose_disk, 2, DiskPart::all), order(3'600 * ms, Kind::start, 2)});
    EXPECT_EQ(result.numbers.amnesias, 1U);
    EXPECT_GE(result.numbers.installs, 1U);
}

TEST_P(SimDiskFaultRecoveryTest, the_first_primary_recovers_from_a_lost_disk) {
    const RunResult result =
        run(quiet(), {order(1 * second, Kind::lose_disk, 0, DiskPart::all), order(1'100 * ms, Kind::start, 0)});
    EXPECT_EQ(result.numbers.amnesias, 1U);
}

TEST_P(SimDiskFaultRecoveryTest,
       a_replica_that_loses_its_log_enters_non_voting_recovery_even_if_its_state_store_is_intact) {
    const RunResult result =
        run(quiet(), {order(1 * second, Kind::lose_disk, 1, DiskPart::log), order(1'100 * ms, Kind::start, 1)});
    EXPECT_EQ(result.numbers.amnesias, 1U);
}

TEST_P(SimDiskFaultRecoveryTest,
       a_lost_state_store_is_rebuilt_from_the_local_log_without_state_transfer_or_lost_votes) {
    const RunResult result =
        run(quiet(), {order(1 * second, Kind::lose_disk, 1, DiskPart::state), order(1'100 * ms, Kind::start, 1)});
    EXPECT_EQ(result.numbers.amnesias, 0U);
    EXPECT_EQ(result.numbers.installs, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, a_replica_that_loses_only_its_state_store_late_in_a_run_recovers_by_state_transfer) {
    const RunResult result = run(
        long_and_quiet(), {order(3'500 * ms, Kind::lose_disk, 1, DiskPart::state), order(3'600 * ms, Kind::start, 1)});
    EXPECT_EQ(result.numbers.amnesias, 0U);
    EXPECT_GE(result.numbers.installs, 1U);
}

TEST_P(SimDiskFaultRecoveryTest, two_of_seven_replicas_recover_from_simultaneous_disk_losses) {
    const RunResult result = run(quiet(7), {order(1 * second, Kind::lose_disk, 0, DiskPart::all),
                                            order(1 * second, Kind::lose_disk, 3, DiskPart::all),
                                            order(1'100 * ms, Kind::start, 0), order(1'150 * ms, Kind::start, 3)});
    EXPECT_EQ(result.numbers.amnesias, 2U);
}

TEST_P(SimDiskFaultRecoveryTest, a_replica_behind_the_truncated_logs_fetches_the_state) {
    const RunResult result = run(long_and_quiet(), {order(300 * ms, Kind::kill, 3), order(3'800 * ms, Kind::start, 3)});
    EXPECT_GE(result.numbers.installs, 1U);
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, state_corruption_is_detected_and_repaired) {
    std::vector<PlannedFault> plan;
    for (std::uint64_t i = 0; i < 12; ++i) {
        plan.push_back(rot((1'000 + 20 * i) * ms, DiskPart::state, i % 2 == 1));
    }
    const RunResult result = run(quiet(), plan);
    EXPECT_GE(result.numbers.installs, 1U);
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, a_restart_with_a_corrupt_log_violates_no_invariant) {
    std::vector<PlannedFault> plan;
    for (std::uint64_t i = 0; i < 12; ++i) {
        plan.push_back(rot((1'000 + i) * ms, DiskPart::log, i % 2 == 1));
    }
    plan.push_back(order(1'020 * ms, Kind::kill, 2));
    plan.push_back(order(1'040 * ms, Kind::start, 2));
    (void)run(quiet(), plan);
}

// What has rotted in the log of a replica that runs on: the end of a run asks for a log without damage.
std::vector<PlannedFault> log_rots_while_it_runs() {
    std::vector<PlannedFault> plan;
    for (std::uint64_t i = 0; i < 24; ++i) {
        const auto hidden = static_cast<std::uint16_t>(i % 2);
        plan.push_back({(1'000 + 60 * i) * ms,
                        SimFault{SimFault::Kind::rot, 2, hidden, 0, static_cast<std::int64_t>(DiskPart::log)}});
    }
    return plan;
}

TEST_P(SimDiskFaultRecoveryTest, log_corruption_is_repaired_while_the_replica_runs) {
    const RunResult result = run(quiet(), log_rots_while_it_runs());
    EXPECT_EQ(result.numbers.amnesias, 0U) << "what it voted for it still knows";
    EXPECT_EQ(result.numbers.crashes, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, the_simulator_reports_a_corrupt_log_if_online_log_repair_is_disabled) {
    Scenario scenario = quiet();
    scenario.core.rules_off = {"A6-repair"};
    scenario.plan = log_rots_while_it_runs();
    const RunResult result = run_scenario(scenario);
    EXPECT_FALSE(result.passed);
    EXPECT_NE(result.failure.find("the log of replica 2, which begins at height 1, has corrupt"), std::string::npos)
        << result.failure;
}

// A replica that knows that its state is wrong knows it after a crash, too.
TEST_P(SimDiskFaultRecoveryTest, a_state_that_was_found_corrupt_is_not_trusted_after_a_restart) {
    std::vector<PlannedFault> plan;
    for (std::uint64_t i = 0; i < 12; ++i) {
        plan.push_back(rot((1'000 + 20 * i) * ms, DiskPart::state, i % 2 == 1));
    }
    for (std::uint64_t i = 0; i < 20; ++i) {
        plan.push_back(order((1'150 + 30 * i) * ms, Kind::kill, 2));
        plan.push_back(order((1'160 + 30 * i) * ms, Kind::start, 2));
    }
    const RunResult result = run(quiet(), plan);
    EXPECT_GE(result.numbers.installs, 1U);
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

TEST_P(SimDiskFaultRecoveryTest, a_disk_that_fails_one_operation_in_ten_causes_restarts_but_violates_no_invariant) {
    const RunResult result = run(quiet(), {{200 * ms, SimFault{SimFault::Kind::bad_disk, 1, 0, trouble_all, 100'000}}});
    EXPECT_GE(result.numbers.crashes, 1U);
}

TEST_P(SimDiskFaultRecoveryTest, the_cluster_survives_a_power_failure_of_several_replicas) {
    (void)run(quiet(), {planned(1 * second, "power-cut", "0,1,2"), planned(1'200 * ms, "restart", "dead")});
}

TEST_P(SimDiskFaultRecoveryTest, a_rolled_back_state_is_brought_up_to_date_from_the_log) {
    const RunResult result =
        run(quiet(), {order(600 * ms, Kind::save_disk, 1), order(800 * ms, Kind::roll_back_disk, 1, DiskPart::state),
                      order(850 * ms, Kind::start, 1)});
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

INSTANTIATE_TEST_SUITE_P(Models, SimDiskFaultRecoveryTest,
                         ::testing::Values(consensus::FaultModel::byzantine, consensus::FaultModel::crash),
                         [](const auto& one) {
                             return one.param == consensus::FaultModel::byzantine ? "byzantine" : "crash";
                         });

// ---- What only the byzantine fault model bears: who does not know yet that it is wrong

class SimRollbackAndDivergenceTest : public SimDiskFaultRecoveryTest {};

TEST_P(SimRollbackAndDivergenceTest, a_replica_learns_from_its_peers_that_its_disk_was_rolled_back) {
    const RunResult result =
        run(quiet(), {order(500 * ms, Kind::save_disk, 1), order(1'500 * ms, Kind::roll_back_disk, 1, DiskPart::all),
                      order(1'550 * ms, Kind::start, 1)});
    EXPECT_EQ(result.numbers.amnesias, 1U);
}

// The old log names only a checkpoint that the peers have deleted, and no new block names a later one.
TEST_P(SimRollbackAndDivergenceTest,
       a_replica_with_a_rolled_back_log_and_a_corrupt_state_gets_a_state_transfer_from_idle_peers) {
    Scenario scenario = long_and_quiet();
    scenario.workload.operations = 20;
    scenario.workload.think_us = 22'000;
    scenario.workload.last_operations = 0;
    scenario.core.recovery_rotation_ms = 500;
    std::vector<PlannedFault> plan{order(300 * ms, Kind::save_disk, 2),
                                   order(2'500 * ms, Kind::roll_back_disk, 2, DiskPart::log),
                                   order(2'520 * ms, Kind::start, 2)};
    for (TimeUs i = 0; i < 12; ++i) {
        plan.push_back(rot((3'500 + i) * ms, DiskPart::state, false));
    }
    EXPECT_GE(run(scenario, plan).numbers.installs, 1U);
}

TEST_P(SimRollbackAndDivergenceTest, a_replica_whose_state_diverged_from_its_peers_is_repaired_by_state_transfer) {
    const RunResult result = run(quiet(), {{1 * second, SimFault{SimFault::Kind::diverge, 2}}});
    EXPECT_GE(result.numbers.installs, 1U);
    EXPECT_EQ(result.numbers.amnesias, 0U);
}

INSTANTIATE_TEST_SUITE_P(Models, SimRollbackAndDivergenceTest, ::testing::Values(consensus::FaultModel::byzantine),
                         [](const auto&) { return "byzantine"; });

// ---- Regression seeds of `loyal-sim run --disk-faults --state-format 3`

void expect_repair_in_format_3(std::uint64_t seed) {
    crypto::initialize();
    Mix mix;
    mix.disk_faults = true;
    mix.state_format = consensus::StateFormat::tree;
    mix.geography = Mix::geography_some;
    const RunResult result = run_scenario(make_scenario(seed, mix));
    EXPECT_TRUE(result.passed) << "seed " << seed << ": " << result.failure;
    EXPECT_GE(result.numbers.installs, 1U) << "seed " << seed;
}

TEST(SimDiskFaultRegressionSeeds,
     a_state_store_that_loses_all_records_is_repaired_by_state_transfer_and_not_treated_as_new) {
    expect_repair_in_format_3(335);
    expect_repair_in_format_3(2799);
}

// The replica restarts during a transfer, and receives a response to a request of its previous process.
TEST(SimDiskFaultRegressionSeeds,
     a_peer_is_not_blamed_for_responding_to_a_state_transfer_request_sent_before_a_restart) {
    expect_repair_in_format_3(2339);
}

// ---- Regression seeds of `loyal-sim run --disk-faults --members 1`

void expect_pass_with_membership_changes(std::uint64_t seed) {
    crypto::initialize();
    Mix mix;
    mix.disk_faults = true;
    mix.members_every = 1;
    mix.geography = Mix::geography_some;
    const RunResult result = run_scenario(make_scenario(seed, mix));
    EXPECT_TRUE(result.passed) << "seed " << seed << ": " << result.failure;
}

TEST(SimDiskFaultRegressionSeeds, a_removed_member_that_has_lost_its_state_requests_none) {
    for (const std::uint64_t seed : {31U, 103U, 324U}) {
        expect_pass_with_membership_changes(seed);
    }
}

// A lease keeps blocks coming, and each erasure takes about as long as the next truncation needs to come due.
TEST(SimDiskFaultRegressionSeeds, logs_that_are_truncated_and_erased_continually_do_not_count_as_corrupt) {
    expect_pass_with_membership_changes(970'009'493);
}

}  // namespace
}  // namespace loyal::sim::disk_faults_test
