// The sentences follow the record, and record.json keeps all of it.
#include "lab/report/story.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <nlohmann/json.hpp>

#include "lab/verdict/record_json.h"
#include "tests/unit/lab/sample_runs.h"

namespace loyal::lab {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

Story story_of(const Run& run) {
    return story_of(run.record, run.scenario, run.verdict);
}

TEST(LabRunSummary, the_run_summary_reports_the_outage_view_change_and_evidence_after_an_equivocation) {
    const lab::Run run = equivocating_primary();
    const Story story = story_of(run);
    EXPECT_THAT(story.seen, HasSubstr("Four replicas in the byzantine fault model (tolerating 1 Byzantine replica"));
    EXPECT_THAT(story.seen, HasSubstr("Replica 0 was made Byzantine."));
    EXPECT_THAT(story.seen, HasSubstr("\"replica 0: byzantine equivocate\""));
    EXPECT_THAT(story.seen,
                HasSubstr("The longest time without a response was 815 ms, from 1.53 s to 2.34 s, during the faults."));
    EXPECT_THAT(story.seen, HasSubstr("At 2.31 s the cluster moved from view 0 (primary: replica 0) to view 1 "
                                      "(primary: replica 1): there was evidence that the old primary was Byzantine"));
    EXPECT_THAT(story.seen, HasSubstr("277 before"));
    EXPECT_THAT(story.because, HasSubstr("Any two quorums of 3 out of 4 share at least 2 replicas"));
    EXPECT_THAT(
        story.because,
        HasSubstr(
            "Replica 0 was accused of misbehavior: replica 2 holds evidence E1 against it, first seen at 1.52 s"));
    EXPECT_THAT(story.because, HasSubstr("verifies offline"));
    EXPECT_THAT(story.because, HasSubstr("The run met this expectation."));
    EXPECT_THAT(story.because, Not(HasSubstr("VIOLATION")));
}

TEST(LabRunSummary, the_run_summary_reports_an_agreement_violation_and_explains_its_cause) {
    const Story story = story_of(lie_among_crash_tolerant());
    EXPECT_THAT(story.seen, HasSubstr("this fault model tolerates no Byzantine replicas"));
    EXPECT_THAT(story.seen, HasSubstr("The primary did not change."));
    EXPECT_THAT(story.because, HasSubstr("VIOLATION: Replicas 1 and 2 executed different blocks at height 57."));
    EXPECT_THAT(story.because, HasSubstr("Two quorums of 2 out of 3 may share as few as 1 replica"));
    EXPECT_THAT(story.because, HasSubstr("do not sign their votes"));
    EXPECT_THAT(story.because, Not(HasSubstr("had the same state")));
}

TEST(LabRunSummary, the_run_summary_shows_one_violation_per_checked_property_and_counts_the_rest) {
    lab::Run run = lie_among_crash_tolerant();
    run.verdict.agreement = true;
    run.verdict.violations.erase(run.verdict.violations.begin());
    for (int i = 0; i < 7; ++i) {
        run.verdict.violations.push_back(run.verdict.violations.front());
    }
    run.scenario.cluster.fault_model = consensus::FaultModel::crash;
    const Story story = story_of(run);
    EXPECT_THAT(story.because,
                HasSubstr("explains what client 3 read. The checks found 7 more violations of this kind."));
    EXPECT_THAT(story.because, HasSubstr("a client accepts a single response, so the Byzantine replicas (1)"));
    EXPECT_THAT(story.because, Not(HasSubstr("quorums of")));
}

TEST(LabRunSummary, the_run_summary_reports_a_crash_a_restart_and_a_failed_scenario_expectation) {
    const Story story = story_of(crash_and_flapping());
    EXPECT_THAT(story.seen, HasSubstr("Replica 0 went down once and was restarted."));
    EXPECT_THAT(story.seen, HasSubstr("the old primary was down"));
    EXPECT_THAT(story.seen, HasSubstr("12 faults were injected between 2.40 s and 4.60 s"));
    EXPECT_THAT(story.because, AllOf(HasSubstr("The run did NOT meet this expectation."),
                                     HasSubstr("The evidence E1 that was expected against replica 0 was not found.")));
}

TEST(LabRunSummary, the_run_summary_highlights_misbehavior_evidence_that_accuses_a_correct_replica) {
    lab::Run run = equivocating_primary();
    run.record.evidence[0].culprit = 3;
    run.verdict.evidence = run.record.evidence;
    EXPECT_THAT(story_of(run).because, HasSubstr("ALTHOUGH IT WAS A CORRECT REPLICA"));
}

TEST(LabRunSummary, the_summary_of_a_run_without_operations_does_not_claim_that_replicas_agreed) {
    const Story story = story_of(empty_run());
    EXPECT_THAT(story.seen, HasSubstr("No operation completed."));
    EXPECT_THAT(story.because, Not(HasSubstr("same state")));
}

// ---- Why a primary lost its office

Run without_proof() {
    lab::Run run = equivocating_primary();
    run.record.evidence.clear();
    return run;
}

Deposition::Cause cause_of(const Run& run, double phi_threshold) {
    return first_deposition(run.record, 1.5, phi_threshold).value().cause;
}

TEST(LabViewChangeAnalysis, run_analysis_infers_the_cause_of_a_view_change_from_earlier_events) {
    EXPECT_EQ(cause_of(equivocating_primary(), 8), Deposition::Cause::proof);
    EXPECT_EQ(cause_of(crash_and_flapping(), 8), Deposition::Cause::death);
    EXPECT_EQ(cause_of(without_proof(), 8), Deposition::Cause::progress) << "phi rose to 4 only";
    EXPECT_EQ(cause_of(without_proof(), 3), Deposition::Cause::silence);
    lab::Run quick = without_proof();
    quick.record.operations.push_back({9,
                                       "put",
                                       "k",
                                       "v",
                                       {},
                                       {},
                                       {},
                                       Operation::Status::ok,
                                       quick.record.start_ns + 2'290'000'000,
                                       quick.record.start_ns + 2'300'000'000});
    EXPECT_EQ(cause_of(quick, 8), Deposition::Cause::planned) << "answers never stopped";
}

TEST(LabViewChangeAnalysis, run_analysis_attributes_a_view_change_to_a_timeout_that_a_replica_newly_reported) {
    lab::Run run = without_proof();
    for (Sample& sample : run.record.samples) {
        sample.time_out = sample.replica == 2 && sample.at_s > 2.2 ? "no progress" : "";
    }
    EXPECT_EQ(cause_of(run, 8), Deposition::Cause::time_out);
    EXPECT_THAT(story_of(run).seen, HasSubstr("a replica reported the timeout \"no progress\""));
    for (Sample& sample : run.record.samples) {
        sample.time_out = sample.replica == 2 ? "an older one" : "";
    }
    EXPECT_EQ(cause_of(run, 8), Deposition::Cause::progress) << "it had named that one before";
}

TEST(LabViewChangeAnalysis,
     run_analysis_blames_a_view_change_on_equivocation_proven_just_after_it_if_no_timeout_is_reported) {
    lab::Run run = equivocating_primary();
    run.record.evidence[0].at_s = 2.9;
    EXPECT_EQ(cause_of(run, 8), Deposition::Cause::proof);
    for (Sample& sample : run.record.samples) {
        sample.time_out = sample.replica == 2 && sample.at_s > 2.2 ? "no progress" : "";
    }
    EXPECT_EQ(cause_of(run, 8), Deposition::Cause::time_out);
    run.record.evidence[0].at_s = 7;
    for (Sample& sample : run.record.samples) {
        sample.time_out.clear();
    }
    EXPECT_EQ(cause_of(run, 8), Deposition::Cause::progress) << "that proof is of something later";
}

TEST(LabViewChangeAnalysis, run_analysis_ignores_view_changes_reported_only_by_a_byzantine_replica) {
    lab::Run run = without_proof();
    for (Sample& sample : run.record.samples) {
        sample.view = sample.replica == 0 ? 99 : 0;
    }
    EXPECT_FALSE(first_deposition(run.record, 0, 8).has_value());
    EXPECT_FALSE(first_deposition(Record{}, 0, 8).has_value());
}

// ---- record.json

TEST(LabRunRecordingJson, the_recording_of_a_lab_run_survives_a_json_round_trip) {
    for (const lab::Run& run :
         {equivocating_primary(), lie_among_crash_tolerant(), crash_and_flapping(), empty_run()}) {
        Record record = run.record;
        record.read_back = {{"a", "1"}, {"b", std::nullopt}, {std::string("\xff\x00", 2), "\xfe"}};
        record.versions = {{"a", 3}};
        if (!record.samples.empty()) {
            record.samples[0].time_out = "no progress";
        }
        record.failures = {"replica 3: exit code 64"};
        const std::string text = record_to_json(record);
        const Result<Record> read = record_from_json(text);
        ASSERT_TRUE(read.has_value()) << read.error().message;
        EXPECT_EQ(record_to_json(*read), text);
        EXPECT_EQ(read->operations.size(), record.operations.size());
        EXPECT_EQ(read->read_back, record.read_back);
        EXPECT_EQ(read->versions, record.versions);
        EXPECT_EQ(read->digests, record.digests);
        EXPECT_EQ(read->failures, record.failures);
        ASSERT_EQ(read->samples.size(), record.samples.size());
        for (std::size_t i = 0; i < record.samples.size(); ++i) {
            EXPECT_EQ(read->samples[i].suspicion, record.samples[i].suspicion);
        }
    }
}

RC_GTEST_PROP(LabRunRecordingJson, arbitrary_bytes_in_recorded_keys_and_values_survive_a_json_round_trip,
              (const std::string& key, const std::string& value)) {
    Record record;
    record.operations = {{1, "cas", key, value, value, key, true, Operation::Status::fail, 2, 3}};
    record.events = {{0.5, Event::Kind::violation, 7, value}};
    record.evidence = {{0.25, 1, 2, key, value, key, {key, value}, true}};
    const Result<Record> read = record_from_json(record_to_json(record));
    RC_ASSERT(read.has_value());
    RC_ASSERT(read->operations[0].key == key);
    RC_ASSERT(read->operations[0].value == value);
    RC_ASSERT(read->operations[0].expect == value);
    RC_ASSERT(read->operations[0].out == key);
    RC_ASSERT(read->operations[0].applied == true);
    RC_ASSERT(read->operations[0].status == Operation::Status::fail);
    RC_ASSERT(read->events[0].text == value);
    RC_ASSERT(read->events[0].kind == Event::Kind::violation);
    RC_ASSERT(read->evidence[0].statements == (std::vector<std::string>{key, value}));
}

TEST(LabRunRecordingJson, parsing_a_malformed_lab_run_recording_fails_with_an_error_that_names_the_cause) {
    const std::string good = record_to_json(equivocating_primary().record);
    for (const std::string& text :
         {std::string(), std::string("{"), std::string("[]"), std::string("{}"), good.substr(0, good.size() / 2)}) {
        const Result<Record> read = record_from_json(text);
        ASSERT_FALSE(read.has_value());
        EXPECT_EQ(read.error().code, Errc::invalid_argument);
    }
    std::string unknown = good;
    unknown.replace(unknown.find("\"inject\""), 8, "\"infect\"");
    EXPECT_THAT(record_from_json(unknown).error().message, HasSubstr("infect"));
    // The verdict depends on the list of traitors, so no other value may pass for a list.
    auto without_list = nlohmann::ordered_json::parse(good);
    without_list.at("traitors") = nullptr;
    EXPECT_FALSE(record_from_json(without_list.dump()).has_value());
}

}  // namespace
}  // namespace loyal::lab
