#include "sim/world.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "crypto/identity.h"
#include "sim/shrink.h"

#include "planned.h"
#include "sim/generator.h"

namespace loyal::sim {
namespace {

class SimulatorRunTest : public ::testing::Test {
 protected:
    SimulatorRunTest() { crypto::initialize(); }
    // Nothing goes wrong in it.
    [[nodiscard]] static Scenario quiet(consensus::FaultModel model, std::size_t n) {
        Mix mix;
        mix.basic = true;
        mix.timing = Timing::partial;
        mix.failures = model == consensus::FaultModel::byzantine ? Failures::byzantine : Failures::crash_recovery;
        Scenario scenario = make_scenario(1, mix);
        scenario.core.tenure_ms = 0;
        scenario.core.tenure_blocks = 0;
        scenario.fault_model = model;
        scenario.n = n;
        scenario.clocks.assign(n, ClockShape{});
        scenario.plan.clear();
        scenario.traitors.clear();
        scenario.quality = scenario.storm = scenario.calm = LinkQuality{};
        scenario.workload.timeout_ms = 300'000;
        return scenario;
    }
};

TEST_F(SimulatorRunTest, a_seed_gives_the_same_run_to_the_last_event) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        const RunResult first = run_scenario(make_scenario(seed));
        const RunResult second = run_scenario(make_scenario(seed));
        EXPECT_EQ(first.numbers.trace_hash, second.numbers.trace_hash) << "seed " << seed;
        EXPECT_EQ(first.numbers.events, second.numbers.events);
    }
}

TEST_F(SimulatorRunTest, a_trace_is_deterministic_and_does_not_affect_the_run) {
    const auto traced = [](std::uint64_t seed, std::string& text) {
        RunOptions options;
        options.trace = [&text](const std::string& line) { text += line + "\n"; };
        return run_scenario(make_scenario(seed), options);
    };
    std::string first, second;
    const RunResult result = traced(5, first);
    (void)traced(5, second);
    EXPECT_GT(first.size(), 1'000U);
    EXPECT_EQ(first, second);
    EXPECT_EQ(result.numbers.trace_hash, run_scenario(make_scenario(5)).numbers.trace_hash);
}

TEST_F(SimulatorRunTest, different_seeds_give_different_runs) {
    EXPECT_NE(run_scenario(make_scenario(1)).numbers.trace_hash, run_scenario(make_scenario(2)).numbers.trace_hash);
}

TEST_F(SimulatorRunTest, without_faults_every_cluster_stays_in_its_first_view) {
    for (const auto& [model, n] :
         std::vector<std::pair<consensus::FaultModel, std::size_t>>{{consensus::FaultModel::byzantine, 4},
                                                                    {consensus::FaultModel::byzantine, 7},
                                                                    {consensus::FaultModel::crash, 3},
                                                                    {consensus::FaultModel::crash, 5}}) {
        const RunResult result = run_scenario(quiet(model, n));
        EXPECT_TRUE(result.passed) << result.failure;
        EXPECT_EQ(result.numbers.view, 0U) << n;
        EXPECT_GT(result.numbers.operations, 0U);
        EXPECT_EQ(result.numbers.unknown, 0U);
    }
}

TEST_F(SimulatorRunTest, a_crash_of_the_primary_causes_a_view_change) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.plan = {planned(300 * ms, "kill", "0")};
    const RunResult result = run_scenario(scenario);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_GT(result.numbers.view, 0U);
    EXPECT_EQ(result.numbers.crashes, 1U);
}

TEST_F(SimulatorRunTest, a_power_failure_of_all_replicas_loses_no_acknowledged_write) {
    for (const auto model : {consensus::FaultModel::byzantine, consensus::FaultModel::crash}) {
        Scenario scenario = quiet(model, 4);
        scenario.plan = {planned(400 * ms, "power-cut", ""), planned(600 * ms, "restart", "dead")};
        const RunResult result = run_scenario(scenario);
        EXPECT_TRUE(result.passed) << result.failure;
        EXPECT_EQ(result.numbers.crashes, 4U);
    }
}

TEST_F(SimulatorRunTest, an_equivocating_primary_is_accused_and_replaced) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.traitors = {0};
    scenario.plan = {planned(0, "fault", "0 equivocate")};
    const RunResult result = run_scenario(scenario);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_GT(result.numbers.accusations, 0U);
    EXPECT_GT(result.numbers.view, 0U);
}

TEST_F(SimulatorRunTest, a_client_rejects_the_false_results_of_one_byzantine_replica) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.traitors = {2};
    scenario.plan = {planned(0, "fault", "2 lie-to-clients")};
    const RunResult result = run_scenario(scenario);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_GT(result.numbers.done, 0U);
}

TEST_F(SimulatorRunTest, false_results_from_more_than_f_byzantine_replicas_fail_the_run) {
    // Two of four tell clients the same lie, which is as many as a client believes.
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.traitors = {1, 2};
    scenario.plan = {planned(0, "fault", "1 lie-to-clients"), planned(0, "fault", "2 lie-to-clients")};
    const RunResult result = run_scenario(scenario);
    EXPECT_FALSE(result.passed);
    const bool is_a_lie =
        result.failure.find("FALSE") != std::string::npos || result.failure.find("LOST") != std::string::npos;
    EXPECT_TRUE(is_a_lie) << result.failure;
}

TEST_F(SimulatorRunTest, a_cluster_that_cannot_recover_is_reported) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.traitors = {1, 2};
    scenario.plan = {planned(0, "fault", "1 silent"), planned(0, "fault", "2 silent")};
    scenario.recovery_max_us = 5 * second;
    const RunResult result = run_scenario(scenario);
    EXPECT_FALSE(result.passed);
    EXPECT_NE(result.failure.find("LIVENESS"), std::string::npos) << result.failure;
}

TEST_F(SimulatorRunTest, an_exception_within_a_step_fails_the_run) {
    struct Thrower final : Observer {
        void executed(consensus::ReplicaIndex, consensus::Height, const crypto::Digest&) override {
            throw std::out_of_range("no such voter");
        }
    } thrower;
    RunOptions options;
    options.observer = &thrower;
    const RunResult result = run_scenario(quiet(consensus::FaultModel::byzantine, 4), options);
    EXPECT_NE(result.failure.find("EXIT: uncaught exception: no such voter"), std::string::npos) << result.failure;
    EXPECT_EQ(result.numbers.unsafe, 1U);
}

// Counts what it is told.
class Spectator final : public Observer {
 public:
    [[nodiscard]] bool moment(TimeUs) override { return ++moments != stop_at; }
    void sampled(TimeUs, const ReplicaSample& sample) override { samples += sample.up ? 1 : 0; }
    void happened(TimeUs, Happening what, std::optional<consensus::ReplicaIndex>, const std::string&) override {
        ++happenings[what];
    }
    void injected(TimeUs, std::size_t, std::optional<consensus::ReplicaIndex>) override { ++injections; }
    [[nodiscard]] bool wants_messages(TimeUs) override { return true; }
    void sent(TimeUs, const MessageSeen& message) override {
        ++messages[message.summary.kind];
        under_way.insert(message.id);
    }
    void received(TimeUs, std::uint64_t id) override { under_way.erase(id); }
    void executed(consensus::ReplicaIndex, consensus::Height height, const crypto::Digest&) override {
        height_max = std::max(height_max, height.value);
    }
    void answered(const OperationSeen& operation) override {
        EXPECT_LE(operation.call_us, operation.ret_us);
        ++answers[operation.status];
    }
    void read_back(const std::string& key, const std::optional<std::string>&, std::uint64_t) override {
        keys.insert(key);
    }
    void convicted(TimeUs, consensus::ReplicaIndex, const consensus::Evidence&, bool verified) override {
        proofs += verified ? 1 : 0;
    }
    void ended(TimeUs, const CostsSeen& seen) override { costs = seen; }

    std::uint64_t moments = 0, stop_at = 0, samples = 0, injections = 0, height_max = 0, proofs = 0;
    std::map<Happening, int> happenings;
    std::map<std::string, int> messages;
    std::set<std::uint64_t> under_way;
    std::map<OperationSeen::Status, std::uint64_t> answers;
    std::set<std::string> keys;
    CostsSeen costs;
};

TEST_F(SimulatorRunTest, an_observer_does_not_affect_the_run) {
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        Spectator spectator;
        RunOptions options;
        options.observer = &spectator;
        const RunResult watched = run_scenario(make_scenario(seed), options);
        EXPECT_EQ(watched.numbers.trace_hash, run_scenario(make_scenario(seed)).numbers.trace_hash) << "seed " << seed;
        EXPECT_GT(spectator.moments, 0U);
    }
}

TEST_F(SimulatorRunTest, a_simulation_observer_receives_all_events_and_the_message_signature_and_fsync_counts) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.traitors = {0};
    scenario.plan = {planned(0, "fault", "0 equivocate"), planned(600 * ms, "kill", "2"),
                     planned(700 * ms, "restart", "2")};
    Spectator spectator;
    RunOptions options;
    options.observer = &spectator;
    const RunResult result = run_scenario(scenario, options);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_EQ(spectator.injections, 3U);
    EXPECT_EQ(spectator.happenings[Observer::Happening::crash], 1);
    EXPECT_EQ(spectator.happenings[Observer::Happening::restart], 5);
    EXPECT_GT(spectator.happenings[Observer::Happening::view], 0);
    EXPECT_EQ(spectator.happenings[Observer::Happening::violation], 0);
    EXPECT_EQ(spectator.height_max, result.numbers.blocks);
    EXPECT_EQ(spectator.proofs, result.numbers.accusations);
    EXPECT_EQ(spectator.answers[OperationSeen::Status::unknown], 0U);
    EXPECT_GT(spectator.answers[OperationSeen::Status::ok], 0U);
    EXPECT_LE(spectator.answers[OperationSeen::Status::ok], result.numbers.done) << "ranges are not told";
    for (const char* kind : {"PROPOSE", "VOTE", "VIEW-CHANGE", "SUBMIT", "REPLY"}) {
        EXPECT_GT(spectator.messages[kind], 0) << kind;
    }
    EXPECT_GT(spectator.costs.bytes, 100 * spectator.costs.messages);
    EXPECT_GT(spectator.costs.signatures, 0U);
    EXPECT_GT(spectator.costs.verifications, spectator.costs.signatures);
    EXPECT_GT(spectator.costs.syncs, 0U);
    EXPECT_LT(spectator.costs.messages, result.numbers.messages) << "a traitor's are not counted, nor clients'";
}

TEST_F(SimulatorRunTest, an_observer_can_stop_the_run) {
    Spectator spectator;
    spectator.stop_at = 3;
    RunOptions options;
    options.observer = &spectator;
    options.sample_us = 100 * ms;
    const RunResult result = run_scenario(quiet(consensus::FaultModel::byzantine, 4), options);
    EXPECT_EQ(result.numbers.virtual_us, 200 * ms);
}

TEST_F(SimulatorRunTest, a_simulation_with_the_read_back_option_ends_by_reading_every_key) {
    Scenario scenario = quiet(consensus::FaultModel::byzantine, 4);
    scenario.ending = Ending::read_back;
    scenario.workload.keys = 5;
    scenario.workload.key_prefix = "key-";
    scenario.workload.key_digits = 3;
    Spectator spectator;
    RunOptions options;
    options.observer = &spectator;
    const RunResult result = run_scenario(scenario, options);
    EXPECT_TRUE(result.passed) << result.failure;
    EXPECT_EQ(spectator.keys, (std::set<std::string>{"key-000", "key-001", "key-002", "key-003", "key-004"}));
}

TEST_F(SimulatorRunTest, a_run_can_continue_after_a_violation) {
    Scenario scenario = quiet(consensus::FaultModel::crash, 3);
    scenario.traitors = {0};
    scenario.plan = {planned(0, "fault", "0 equivocate")};
    scenario.ending = Ending::read_back;
    RunOptions options;
    const RunResult stopped = run_scenario(scenario, options);
    options.go_on = true;
    const RunResult whole = run_scenario(scenario, options);
    EXPECT_FALSE(stopped.passed);
    EXPECT_EQ(stopped.failure, whole.failure) << "the first is what it reports";
    EXPECT_GT(whole.numbers.virtual_us, stopped.numbers.virtual_us);
    EXPECT_GE(whole.numbers.virtual_us, scenario.faults_end_us);
}

TEST(SimClockTest, offset_drift_jump_and_freeze_apply_until_they_are_cleared) {
    SimClock clock(100, 1'000);
    const auto at = [&](TimeUs now) {
        return static_cast<std::int64_t>(clock.wall_us(now)) - SimClock::epoch_ms * 1'000;
    };
    EXPECT_EQ(at(0), 100'000);
    EXPECT_EQ(at(second), 1'101'000);
    using Kind = faults::Clock::Kind;
    clock.set({Kind::jump, -50}, second);
    EXPECT_EQ(at(second), 1'051'000);
    clock.mend();
    clock.set({Kind::drift, 99'000}, second);  // ten per cent in all, from here on
    EXPECT_EQ(at(second), 1'101'000) << "no jump when the rate changes";
    EXPECT_EQ(at(2 * second), 2'201'000);
    clock.set({Kind::freeze}, 2 * second);
    EXPECT_EQ(at(5 * second), 2'201'000);
    clock.set({Kind::offset, 7}, 5 * second);
    EXPECT_EQ(at(5 * second), 2'208'000);
    clock.mend();
    EXPECT_EQ(at(5 * second), 5'105'000) << "as if nothing had been";
}

}  // namespace
}  // namespace loyal::sim
