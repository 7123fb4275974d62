// The judge on records written by hand: each kind of violation is found where it is, and nothing in clean ones.
#include "lab/verdict/evaluate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "lab/verdict/verdict_json.h"

namespace loyal::lab {
namespace {

using testing::HasSubstr;

constexpr std::uint64_t ms = 1'000'000;

Scenario plain() {
    Scenario scenario;
    scenario.name = "by-hand";
    scenario.times = {1, 2, 1};
    scenario.expect.recovery_max_s = 1;
    return scenario;
}

// One client that writes a counter to one key every 10 ms and reads it back after each.
Record clean() {
    Record record;
    record.scenario = "by-hand";
    record.fault_model = "byzantine";
    record.n = 4;
    record.f = 1;
    record.q = 3;
    record.during_from_s = 1;
    record.during_to_s = 3;
    record.end_s = 4;
    for (std::uint64_t i = 0; i < 390; ++i) {
        Operation put;
        put.op = "put";
        put.key = "k";
        put.value = std::to_string(i);
        put.status = Operation::Status::ok;
        put.call_ns = i * 10 * ms;
        put.ret_ns = put.call_ns + 2 * ms;
        Operation get = put;
        get.op = "get";
        get.out = put.value;
        get.value.reset();
        get.call_ns = put.ret_ns + ms;
        get.ret_ns = get.call_ns + 2 * ms;
        record.operations.push_back(put);
        record.operations.push_back(get);
    }
    record.read_back["k"] = "389";
    record.versions["k"] = 390;
    for (std::uint64_t height = 1; height <= 50; ++height) {
        for (std::uint16_t replica = 0; replica < 4; ++replica) {
            record.digests[height][replica] = "d" + std::to_string(height);
        }
    }
    return record;
}

Violation only_violation(const Verdict& verdict) {
    EXPECT_EQ(verdict.violations.size(), 1U);
    return verdict.violations.empty() ? Violation{} : verdict.violations.front();
}

TEST(LabRunChecker, reports_no_violation_for_a_correct_fault_free_run) {
    const Verdict verdict = evaluate_run(plain(), clean());
    EXPECT_EQ(verdict.outcome, Outcome::as_expected) << testing::PrintToString(verdict.reasons);
    EXPECT_EQ(verdict.agreement, true);
    EXPECT_EQ(verdict.linearizable, true);
    EXPECT_EQ(verdict.durable, true);
    EXPECT_EQ(verdict.once, true);
    EXPECT_EQ(verdict.live, true);
    EXPECT_TRUE(verdict.violations.empty());
    EXPECT_EQ(verdict.ops, 780U);
    EXPECT_NEAR(verdict.before.ops_per_s, 200, 3);
    EXPECT_NEAR(verdict.before.p50_ms, 2, 0.01);
}

TEST(LabRunChecker, names_the_first_height_at_which_correct_replicas_differ) {
    Record record = clean();
    for (std::uint64_t height = 31; height <= 50; ++height) {
        record.digests[height][2] = "other";
    }
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::violated);
    EXPECT_EQ(verdict.agreement, false);
    EXPECT_EQ(only_violation(verdict).height, 31U);
    EXPECT_THAT(only_violation(verdict).text, HasSubstr("replica 2"));
}

TEST(LabRunChecker, ignores_the_state_of_byzantine_replicas) {
    Record record = clean();
    record.digests[31][2] = "other";
    record.traitors = {2};
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::as_expected);
}

TEST(LabRunChecker, finds_a_read_that_misses_an_acknowledged_write) {
    Record record = clean();
    record.operations[101].out = "3";
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::violated);
    EXPECT_EQ(verdict.linearizable, false);
    EXPECT_EQ(only_violation(verdict).key, "k");
}

TEST(LabRunChecker, finds_an_acknowledged_write_that_is_gone_at_the_end) {
    Record record = clean();
    record.read_back["k"] = "200";
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::violated);
    EXPECT_EQ(verdict.durable, false);
    EXPECT_EQ(verdict.linearizable, false);  // the reading at the end is a read, too
    record.read_back["k"] = std::nullopt;
    EXPECT_EQ(evaluate_run(plain(), record).durable, false);
}

TEST(LabRunChecker, accepts_a_final_value_from_an_unacknowledged_write) {
    Record record = clean();
    Operation late = record.operations[100];  // a put
    late.client = 9;
    late.value = "late";
    late.status = Operation::Status::unknown;
    late.ret_ns = 0;
    record.operations.push_back(late);
    record.read_back["k"] = "late";
    record.versions["k"] = 391;
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::as_expected);
}

TEST(LabRunChecker, finds_a_write_that_was_executed_twice) {
    Record record = clean();
    record.versions["k"] = 391;
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::violated);
    EXPECT_EQ(verdict.once, false);
    EXPECT_THAT(only_violation(verdict).text, AllOf(HasSubstr("391"), HasSubstr("390")));
}

TEST(LabRunChecker, reports_a_period_without_completed_operations_and_when_it_occurred) {
    Record record = clean();
    std::erase_if(record.operations, [](const Operation& operation) {
        return operation.ret_ns > 1'200 * ms && operation.call_ns < 2'500 * ms;
    });
    record.versions.clear();
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::violated);
    EXPECT_EQ(verdict.live, false);
    EXPECT_NEAR(verdict.longest_gap_s, 1.3, 0.02);
    EXPECT_NEAR(only_violation(verdict).at_s.value_or(0), 1.2, 0.02);
    // The same gap is what a scenario of a stall is about.
    Scenario stalling = plain();
    stalling.expect.stalls = true;
    Step heal;
    heal.at_s = 2.45;
    stalling.steps = {heal};
    EXPECT_EQ(evaluate_run(stalling, record).outcome, Outcome::as_expected);
    EXPECT_EQ(evaluate_run(stalling, clean()).outcome, Outcome::violated);
}

TEST(LabRunChecker, a_run_that_stops_completing_operations_violates_liveness) {
    Record record = clean();
    std::erase_if(record.operations, [](const Operation& operation) { return operation.ret_ns > 1'100 * ms; });
    record.versions.clear();
    record.read_back.clear();
    Scenario scenario = plain();
    scenario.times = {1, 1, 1};
    scenario.expect.recovery_max_s = 30;
    Step kill;
    kill.at_s = 1;
    kill.orders = {{{}, faults::Machine{faults::Machine::Kind::kill}}};
    scenario.steps = {kill};
    EXPECT_EQ(evaluate_run(scenario, record).live, false);
    scenario.expect.live = false;
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::as_expected);
    EXPECT_EQ(evaluate_run(scenario, clean()).outcome, Outcome::violated);  // it was expected to stall
}

// The runner waits for what was promised: the run is as long as it was, not as long as it was planned.
TEST(LabRunChecker, liveness_holds_if_the_cluster_recovers_before_the_recovery_deadline_and_fails_if_it_never_does) {
    Record record = clean();
    std::erase_if(record.operations, [](const Operation& operation) {
        return operation.ret_ns > 1'400 * ms && operation.call_ns < 3'600 * ms;
    });
    record.versions.clear();
    Scenario scenario = plain();
    scenario.times = {1, 0.5, 1};
    scenario.expect.recovery_max_s = 3;
    Step heal;
    heal.at_s = 1.5;
    scenario.steps = {heal};
    record.load_until_s = 3.9;
    const Verdict verdict = evaluate_run(scenario, record);
    EXPECT_EQ(verdict.live, true);
    EXPECT_NEAR(verdict.recovery_s.value_or(0), 2.1, 0.05);
    std::erase_if(record.operations, [](const Operation& operation) { return operation.call_ns > 1'400 * ms; });
    record.load_until_s = 4.5;
    EXPECT_EQ(evaluate_run(scenario, record).live, false);
}

TEST(LabRunChecker, expected_evidence_must_verify_and_accuse_the_byzantine_replica) {
    Scenario scenario = plain();
    scenario.expect.evidence = {"E1"};
    Record record = clean();
    record.traitors = {0};
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::violated);
    EvidenceFound found;
    found.kind = "E1";
    found.by = 1;
    found.culprit = 0;
    record.evidence = {found};
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::violated);  // does not check
    record.evidence[0].verified = true;
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::as_expected);
    scenario.expect.evidence = {"E2", "E1"};  // any of them
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::as_expected);
    scenario.expect.evidence = {"E2", "E3"};
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::violated);
}

TEST(LabRunChecker, an_accused_honest_replica_is_a_violation) {
    Record record = clean();
    record.traitors = {0};
    EvidenceFound found;
    found.kind = "E2";
    found.by = 1;
    found.culprit = 3;
    record.evidence = {found};
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::violated);
    record.evidence[0].by = 0;  // a liar says that it holds something, and it does not verify
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::as_expected);
}

TEST(LabRunChecker, a_scenario_that_expects_a_violation_passes_only_if_exactly_that_violation_occurs) {
    Scenario scenario = plain();
    scenario.expect.violated = {Property::agreement};
    Record record = clean();
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::violated);
    record.digests[31][2] = "other";
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::as_expected);
    record.versions["k"] = 999;  // something else that nobody expected
    EXPECT_EQ(evaluate_run(scenario, record).outcome, Outcome::violated);
}

TEST(LabRunChecker, is_inconclusive_if_the_run_failed_or_recorded_no_state_digests) {
    Record record = clean();
    record.failures = {"replica 2 cannot be started"};
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::inconclusive);
    record = clean();
    record.digests.clear();
    EXPECT_EQ(evaluate_run(plain(), record).outcome, Outcome::inconclusive);
    EXPECT_EQ(evaluate_run(plain(), Record{}).outcome, Outcome::inconclusive);
}

TEST(LabVerdictJson, has_the_documented_fields) {
    lab::Run run{plain(), clean(), {}};
    run.verdict = evaluate_run(run.scenario, run.record);
    const auto json = nlohmann::json::parse(verdict_json({run}));
    for (const char* field : {"scenario", "fault_model", "n", "seed", "expected", "verdict", "agreement",
                              "linearizable", "durable", "live", "recovery_s", "ops", "ops_per_s", "evidence"}) {
        EXPECT_TRUE(json.contains(field)) << field;
    }
    EXPECT_EQ(json["verdict"], "as-expected");
    EXPECT_EQ(json["agreement"], true);
    EXPECT_TRUE(json["ops_per_s"].contains("during"));
    lab::Run worse = run;
    worse.verdict.outcome = Outcome::violated;
    const auto both = nlohmann::json::parse(verdict_json({run, worse}));
    EXPECT_EQ(both["verdict"], "violated");
    EXPECT_EQ(both["variants"].size(), 2U);
}

TEST(LabHistoryFile, has_one_line_per_operation_in_the_documented_format) {
    Record record = clean();
    record.operations.resize(2);
    record.operations[0].status = Operation::Status::unknown;
    const std::string text = history_jsonl(record.operations);
    EXPECT_EQ(
        text,
        "{\"client\":0,\"op\":\"put\",\"key\":\"k\",\"value\":\"0\",\"status\":\"unknown\",\"call\":0,\"ret\":0}\n"
        "{\"client\":0,\"op\":\"get\",\"key\":\"k\",\"out\":\"0\",\"status\":\"ok\",\"call\":3000000,"
        "\"ret\":5000000}\n");
}

TEST(LabRunChecker, a_linearizability_violation_is_reported_with_the_operation_and_time_of_the_impossible_read) {
    Record record = clean();
    record.operations[401].out = "7";
    const Verdict verdict = evaluate_run(plain(), record);
    const Violation violation = only_violation(verdict);
    EXPECT_EQ(violation.operations.front(), 401U);
    EXPECT_LE(violation.operations.size(), 9U);
    EXPECT_NEAR(violation.at_s.value_or(0), 2.005, 1e-9);
    EXPECT_THAT(violation.text, testing::StartsWith("client 0 read \"7\""));
    EXPECT_NEAR(violation_events(verdict, record.end_s).at(0).at_s, 2.005, 1e-9);
}

TEST(LabRunChecker, an_agreement_violation_is_timestamped_when_a_replica_first_writes_a_conflicting_state) {
    Record record = clean();
    record.digests[20][3] = "other";
    record.facts = {{{"wrote", 0, {}, {{"height", 20}}}, 1.2},
                    {{"wrote", 1, {}, {{"height", 20}}}, 1.3},
                    {{"wrote", 3, {}, {{"height", 20}}}, 1.7}};
    EXPECT_EQ(only_violation(evaluate_run(plain(), record)).at_s, 1.7);
}

TEST(LabRunChecker, discarding_a_newer_write_in_favor_of_an_older_one_violates_durability) {
    Record record = clean();
    record.facts = {{{"dropped", 1, {{"key", "k"}, {"value", "100"}, {"kept", "99"}}}, 1.001}};
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.durable, false);
    EXPECT_EQ(only_violation(verdict).operations.front(), 200U);
    record.facts[0].texts["kept"] = "101";
    EXPECT_EQ(evaluate_run(plain(), record).durable, true) << "that one really was newer";
}

TEST(LabRunChecker, liveness_is_violated_if_too_many_replicas_halt_for_a_quorum_even_though_clients_got_responses) {
    Record record = clean();
    record.samples = {{2.0, 1, true, "halted", 0, 0, "", "none", {}}};
    EXPECT_EQ(evaluate_run(plain(), record).live, true);
    record.samples.push_back({2.5, 2, true, "halted", 0, 0, "", "none", {}});
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.live, false);
    EXPECT_THAT(only_violation(verdict).text, HasSubstr("2 of 4 replicas have halted"));
}

TEST(LabRunChecker, unmet_expectations_of_an_interrupted_run_are_not_violations) {
    Record record = clean();
    record.operations.resize(100);
    record.read_back.clear();
    record.unfinished = true;
    record.failures = {"the run was interrupted"};
    const Verdict verdict = evaluate_run(plain(), record);
    EXPECT_EQ(verdict.outcome, Outcome::inconclusive);
    EXPECT_TRUE(verdict.violations.empty());
    EXPECT_FALSE(verdict.live.has_value());
    EXPECT_EQ(verdict.reasons, record.failures);
}

TEST(LabRunChecker, a_metric_outside_its_expected_range_fails_the_scenario_without_a_safety_or_liveness_violation) {
    Scenario scenario = plain();
    scenario.expect.bounds = {{"ops_per_s", 199, 201}, {"p99_ms", {}, 2}, {"view_changes", {}, 0}};
    EXPECT_EQ(evaluate_run(scenario, clean()).outcome, Outcome::as_expected);
    scenario.expect.bounds = {{"view_changes", 1, {}}, {"p50_ms", {}, 1}};
    const Verdict verdict = evaluate_run(scenario, clean());
    EXPECT_THAT(verdict.reasons, testing::ElementsAre(HasSubstr("view_changes was 0"), HasSubstr("p50_ms was 2")));
    EXPECT_EQ(summary_of(verdict), "NOT as expected, although no property was violated");
}

}  // namespace
}  // namespace loyal::lab
