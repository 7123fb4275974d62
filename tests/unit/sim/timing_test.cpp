// What each timing and failure model promises, and what happens beyond it.
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/swarm.h"

#include "planned.h"
#include "sim/generator.h"

namespace loyal::sim {
namespace {

class SimTimingAndFailureModelTest : public ::testing::Test {
 protected:
    SimTimingAndFailureModelTest() { crypto::initialize(); }
    [[nodiscard]] static Scenario uniform(std::uint64_t seed, Timing timing, Failures failures) {
        Mix mix;
        mix.timing = timing;
        mix.failures = failures;
        mix.uniform = true;
        return make_scenario(seed, mix);
    }
    static constexpr std::array failures_{Failures::crash_stop, Failures::crash_recovery, Failures::byzantine};
};

TEST_F(SimTimingAndFailureModelTest, synchronous_networks_lose_no_message_and_respect_the_delay_bound) {
    for (const Failures failures : failures_) {
        for (std::uint64_t seed = 1; seed <= 30; ++seed) {
            const RunResult result = run_scenario(uniform(seed, Timing::synchronous, failures));
            EXPECT_TRUE(result.passed) << name_of(failures) << " " << seed << ": " << result.failure;
            EXPECT_EQ(result.numbers.lost, 0U);
            EXPECT_LE(result.numbers.delay_max_us, 2 * ms);
            EXPECT_EQ(result.numbers.completed, 1U);
        }
    }
}

TEST_F(SimTimingAndFailureModelTest, a_synchronous_run_without_faults_has_no_view_change) {
    for (const Failures failures : failures_) {
        for (std::uint64_t seed = 1; seed <= 30; ++seed) {
            Scenario scenario = uniform(seed, Timing::synchronous, failures);
            scenario.plan.clear();
            scenario.traitors.clear();
            const RunResult result = run_scenario(scenario);
            EXPECT_TRUE(result.passed) << result.failure;
            EXPECT_EQ(result.numbers.view, 0U) << name_of(failures) << " " << seed;
        }
    }
}

TEST_F(SimTimingAndFailureModelTest, partially_synchronous_runs_complete_once_the_network_stabilizes) {
    std::uint64_t lost = 0;
    for (const Failures failures : failures_) {
        for (std::uint64_t seed = 1; seed <= 30; ++seed) {
            const RunResult result = run_scenario(uniform(seed, Timing::partial, failures));
            EXPECT_TRUE(result.passed) << name_of(failures) << " " << seed << ": " << result.failure;
            lost += result.numbers.lost;
        }
    }
    EXPECT_GT(lost, 0U) << "before that, anything may happen";
}

// FLP: it loses nothing and delivers everything, and nothing is ever decided. Views go by.
TEST_F(SimTimingAndFailureModelTest, an_asynchronous_adversary_prevents_all_progress_without_dropping_messages) {
    for (const Failures failures : failures_) {
        for (std::uint64_t seed = 1; seed <= 10; ++seed) {
            Scenario scenario = uniform(seed, Timing::asynchronous, failures);
            scenario.plan.clear();
            scenario.traitors.clear();
            const RunResult result = run_scenario(scenario);
            EXPECT_TRUE(result.passed) << name_of(failures) << " " << seed << ": " << result.failure;
            EXPECT_EQ(result.numbers.operations, 0U) << name_of(failures) << " " << seed;
            EXPECT_EQ(result.numbers.completed, 0U);
            EXPECT_EQ(result.numbers.lost, 0U);
            EXPECT_GT(result.numbers.view, 2U) << name_of(failures) << " " << seed;
        }
    }
}

// The same schedule, whose adversary gives up: everything that was asked completes.
TEST_F(SimTimingAndFailureModelTest, operations_complete_once_the_adversary_stops_delaying_messages) {
    for (const Failures failures : failures_) {
        for (std::uint64_t seed = 1; seed <= 5; ++seed) {
            Scenario scenario = uniform(seed, Timing::asynchronous, failures);
            scenario.plan.clear();
            scenario.traitors.clear();
            scenario.faults_end_us = 4 * second;
            scenario.ending = Ending::recover;
            const RunResult result = run_scenario(scenario);
            EXPECT_TRUE(result.passed) << name_of(failures) << " " << seed << ": " << result.failure;
            EXPECT_GT(result.numbers.operations, 0U);
        }
    }
}

TEST_F(SimTimingAndFailureModelTest, an_asynchronous_run_completes_without_an_adversarial_scheduler) {
    Scenario scenario = uniform(1, Timing::asynchronous, Failures::byzantine);
    scenario.plan.clear();
    scenario.traitors.clear();
    scenario.scheming = Scheming::none;
    EXPECT_EQ(run_scenario(scenario).numbers.completed, 1U);
}

TEST_F(SimTimingAndFailureModelTest, an_adversary_that_reorders_messages_violates_no_invariant) {
    for (const Failures failures : failures_) {
        std::uint64_t operations = 0;
        for (std::uint64_t seed = 1; seed <= 10; ++seed) {
            Scenario scenario = uniform(seed, Timing::asynchronous, failures);
            scenario.scheming = Scheming::shuffle;
            const RunResult result = run_scenario(scenario);
            EXPECT_TRUE(result.passed) << name_of(failures) << " " << seed << ": " << result.failure;
            operations += result.numbers.operations;
        }
        EXPECT_GT(operations, 0U) << "it does not mind if something is decided";
    }
}

TEST_F(SimTimingAndFailureModelTest, the_cluster_continues_without_a_permanently_crashed_replica) {
    for (const auto& [model, failures, n] : std::vector<std::tuple<consensus::FaultModel, Failures, std::size_t>>{
             {consensus::FaultModel::crash, Failures::crash_stop, 5},
             {consensus::FaultModel::byzantine, Failures::byzantine, 7}}) {
        Scenario scenario = uniform(1, Timing::synchronous, failures);
        scenario.fault_model = model;
        scenario.n = n;
        scenario.clocks.assign(n, ClockShape());
        scenario.traitors.clear();
        scenario.plan.clear();
        // f of them, the first primary among them; a restart that somebody tries is no restart.
        for (const std::uint16_t id : {std::uint16_t{0}, std::uint16_t{1}}) {
            scenario.plan.push_back({200 * ms, SimFault{SimFault::Kind::crash_for_good, id}});
        }
        scenario.plan.push_back(planned(600 * ms, "restart", "0,1"));
        struct Watch : Observer {
            void sampled(TimeUs at, const ReplicaSample& sample) override {
                if (at > 700 * ms) {
                    ++(sample.up ? up : down)[sample.replica.value];
                }
            }
            std::map<std::uint16_t, int> up, down;
        } watch;
        RunOptions options;
        options.observer = &watch;
        const RunResult result = run_scenario(scenario, options);
        EXPECT_TRUE(result.passed) << result.failure;
        EXPECT_EQ(result.numbers.completed, 1U);
        EXPECT_EQ(watch.up.count(0) + watch.up.count(1), 0U);
        EXPECT_EQ(watch.up.size(), n - 2);
        EXPECT_EQ(watch.down.size(), 2U);
    }
}

TEST_F(SimTimingAndFailureModelTest, more_than_f_crashed_replicas_stop_progress_but_do_not_violate_safety) {
    Scenario scenario = uniform(1, Timing::synchronous, Failures::crash_stop);
    scenario.plan = {{200 * ms, SimFault{SimFault::Kind::crash_for_good, 1}},
                     {200 * ms, SimFault{SimFault::Kind::crash_for_good, 2}}};
    scenario.ending = Ending::stop;
    const RunResult result = run_scenario(scenario);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_EQ(result.numbers.completed, 0U);
}

TEST_F(SimTimingAndFailureModelTest, a_failed_disk_sync_crashes_the_replica_without_data_loss) {
    for (const PlannedFault& failure :
         {planned(300 * ms, "disk", "0 fail-sync"), PlannedFault{300 * ms, SimFault{SimFault::Kind::fail_sync, 0}}}) {
        for (const Failures failures : {Failures::crash_recovery, Failures::byzantine}) {
            Scenario scenario = uniform(1, Timing::synchronous, failures);
            scenario.traitors.clear();
            scenario.plan = {failure, planned(700 * ms, "restart", "0")};
            const RunResult result = run_scenario(scenario);
            EXPECT_TRUE(result.passed) << result.failure;
            EXPECT_EQ(result.numbers.crashes, 1U);
        }
    }
}

// ---- Beyond the model

class SimFaultModelLimitsTest : public SimTimingAndFailureModelTest {
 protected:
    // In how many of a hundred seeds correct replicas disagree; each of them is a failure.
    [[nodiscard]] static std::uint64_t disagreed(Failures failures) {
        SwarmOptions options;
        options.seeds = 100;
        options.jobs = 2;
        options.go_on = true;
        options.mix.failures = failures;
        options.mix.too_many_traitors = true;
        const SwarmReport report = run_swarm(options);
        EXPECT_EQ(report.ran, options.seeds);
        EXPECT_GE(report.failures.size(), report.totals.disagreed);
        EXPECT_EQ(report.totals.unsafe, report.failures.size()) << "none is a question of time";
        return report.totals.disagreed;
    }
};

TEST_F(SimFaultModelLimitsTest, more_than_f_byzantine_replicas_cause_a_detected_agreement_violation) {
    EXPECT_GT(disagreed(Failures::byzantine), 50U);
}

TEST_F(SimFaultModelLimitsTest, one_byzantine_replica_breaks_the_crash_fault_model) {
    EXPECT_GT(disagreed(Failures::crash_recovery), 50U);
    EXPECT_GT(disagreed(Failures::crash_stop), 50U);
}

TEST_F(SimFaultModelLimitsTest, one_byzantine_replica_is_harmless_in_the_byzantine_fault_model) {
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
        Scenario crash = uniform(seed, Timing::synchronous, Failures::crash_recovery);
        Scenario byzantine = uniform(seed, Timing::synchronous, Failures::byzantine);
        for (Scenario* scenario : {&crash, &byzantine}) {
            scenario->traitors = {0};
            scenario->plan = {planned(0, "fault", "0 equivocate")};
        }
        const RunResult safe = run_scenario(byzantine);
        EXPECT_TRUE(safe.passed) << safe.failure;
        EXPECT_EQ(run_scenario(crash).numbers.unsafe, 1U) << "seed " << seed;
    }
}

}  // namespace
}  // namespace loyal::sim
