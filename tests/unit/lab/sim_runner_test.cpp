#include "lab/run/sim_runner.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "lab/run/sim_plan.h"
#include "lab/sweep/figure.h"
#include "lab/sweep/sweep.h"
#include "lab/verdict/evaluate.h"

namespace loyal::lab {
namespace {

constexpr const char* head = R"(
title = "A test"
paragraph = "Something happens."
[workload]
clients = 3
keys = 4
[times]
before = 1
during = 2
after = 2
)";

Scenario scenario_of(const std::string& steps, const std::string& cluster = "") {
    auto parsed = parse_scenario(head + cluster + steps, "test.toml");
    EXPECT_TRUE(parsed.has_value()) << parsed.error().message;
    return parsed.value_or(Scenario());
}

Record run(const Scenario& scenario, std::uint64_t seed = 1) {
    RunOptions options;
    options.seed = seed;
    auto record = run_in_simulator(scenario, options);
    EXPECT_TRUE(record.has_value()) << record.error().message;
    return record.value_or(Record());
}

std::size_t events_of(const Record& record, Event::Kind kind) {
    return static_cast<std::size_t>(std::count_if(record.events.begin(), record.events.end(),
                                                  [kind](const Event& event) { return event.kind == kind; }));
}

bool answered_between(const Record& record, double from_s, double to_s) {
    return std::any_of(record.operations.begin(), record.operations.end(), [&](const Operation& operation) {
        const double at_s = static_cast<double>(operation.ret_ns) / 1e9;
        return operation.status == Operation::Status::ok && at_s >= from_s && at_s < to_s;
    });
}

// Digests of replicas that are none of the traitors, at one height.
bool agrees(const Record& record) {
    return std::all_of(record.digests.begin(), record.digests.end(), [](const auto& at_height) {
        std::set<std::string> digests;
        for (const auto& [replica, digest] : at_height.second) {
            digests.insert(digest);
        }
        return digests.size() == 1;
    });
}

constexpr const char* equivocation = R"(
[[step]]
at = 1.0
fault = "0 byzantine equivocate"
[[step]]
at = 3.0
fault = "0 none"
[expect]
evidence = ["E1"]
against = [0]
)";

TEST(LabSimRunnerTest, a_fault_free_run_records_operations_replica_status_digests_and_message_counts) {
    const Record record = run(scenario_of(""));
    EXPECT_TRUE(record.simulated);
    EXPECT_EQ(record.fault_model, "byzantine");
    EXPECT_EQ(record.n, 4);
    EXPECT_EQ(record.q, 3);
    EXPECT_TRUE(record.failures.empty());
    EXPECT_EQ(events_of(record, Event::Kind::phase), 3U);
    EXPECT_EQ(events_of(record, Event::Kind::violation) + events_of(record, Event::Kind::view), 0U);
    EXPECT_GE(record.end_s, 5);
    EXPECT_GT(record.operations.size(), 100U);
    EXPECT_EQ(record.read_back.size(), 4U);
    EXPECT_GT(record.samples.size(), 4U * 40);
    EXPECT_GT(record.digests.size(), 20U);
    EXPECT_TRUE(agrees(record));
    EXPECT_GT(record.costs.messages, 0U);
    EXPECT_GT(record.costs.bytes, record.costs.messages);
    EXPECT_GT(record.costs.signatures, 0U);
    EXPECT_GT(record.costs.syncs, 0U);
    for (const Operation& operation : record.operations) {
        EXPECT_EQ(operation.status, Operation::Status::ok);
        EXPECT_LT(operation.call_ns, operation.ret_ns);
        EXPECT_EQ(operation.key.substr(0, 4), "key-");
    }
    for (const Sample& sample : record.samples) {
        EXPECT_EQ(sample.fault, "none");
        EXPECT_TRUE(!sample.up || sample.role == (sample.replica == 0 ? "primary" : "backup")) << sample.role;
    }
}

TEST(LabSimRunnerTest, the_same_seed_reproduces_a_run_and_a_different_seed_changes_it) {
    const Scenario scenario = scenario_of(equivocation);
    const Record first = run(scenario, 5), second = run(scenario, 5), other = run(scenario, 6);
    ASSERT_EQ(first.operations.size(), second.operations.size());
    for (std::size_t i = 0; i < first.operations.size(); ++i) {
        EXPECT_EQ(first.operations[i].ret_ns, second.operations[i].ret_ns);
        EXPECT_EQ(first.operations[i].out, second.operations[i].out);
    }
    EXPECT_EQ(first.digests, second.digests);
    EXPECT_EQ(first.costs.messages, second.costs.messages);
    EXPECT_NE(first.digests, other.digests);
}

TEST(LabSimRunnerTest, an_equivocating_primary_causes_verified_evidence_and_a_view_change) {
    const Record record = run(scenario_of(equivocation));
    EXPECT_EQ(record.traitors, std::vector<std::uint16_t>{0});
    EXPECT_EQ(events_of(record, Event::Kind::inject), 1U);
    EXPECT_EQ(events_of(record, Event::Kind::mend), 1U);
    EXPECT_GT(events_of(record, Event::Kind::view), 0U);
    EXPECT_EQ(events_of(record, Event::Kind::violation), 0U);
    EXPECT_GT(record.evidence.size(), 0U);
    for (const EvidenceFound& found : record.evidence) {
        EXPECT_EQ(found.culprit, 0);
        EXPECT_TRUE(found.verified);
        EXPECT_GE(found.at_s, 1.0);
    }
    EXPECT_TRUE(std::any_of(record.samples.begin(), record.samples.end(),
                            [](const Sample& sample) { return sample.fault == "byzantine equivocate"; }));
    EXPECT_FALSE(record.messages.empty());
    for (const Message& message : record.messages) {
        EXPECT_TRUE(!message.received_s || *message.received_s >= message.sent_s);
    }
}

TEST(LabSimRunnerTest, a_byzantine_replica_breaks_agreement_in_the_crash_fault_model) {
    const Record record = run(scenario_of(R"(
[[step]]
at = 1.0
fault = "0 byzantine equivocate"
[expect]
violated = ["agreement"]
beyond_model = true
)",
                                          "[cluster]\nreplicas = 3\nfault_model = \"crash\"\n"));
    EXPECT_FALSE(agrees(record));
    EXPECT_GT(events_of(record, Event::Kind::violation), 0U);
}

TEST(LabSimRunnerTest, the_cluster_survives_a_crash_and_restart_of_the_primary) {
    const Record record = run(scenario_of(R"(
[[step]]
at = 1.0
kill = "primary"
[[step]]
at = 3.0
restart = "dead"
)"));
    EXPECT_EQ(events_of(record, Event::Kind::crash), 1U);
    EXPECT_EQ(events_of(record, Event::Kind::restart), 1U);
    EXPECT_TRUE(std::any_of(record.samples.begin(), record.samples.end(), [](const Sample& sample) {
        return sample.replica == 0 && !sample.up && sample.at_s > 1 && sample.at_s < 3;
    }));
    EXPECT_TRUE(answered_between(record, 2, 3)) << "the others go on";
    EXPECT_TRUE(agrees(record));
}

TEST(LabSimRunnerTest, more_than_f_crashes_stall_the_cluster_until_the_restart) {
    const Record record = run(scenario_of(R"(
[[step]]
at = 1.0
kill = "1,2"
[[step]]
at = 3.0
restart = "dead"
)"));
    EXPECT_FALSE(answered_between(record, 1.2, 3)) << "two of four are no quorum";
    EXPECT_TRUE(answered_between(record, 3, 5));
}

TEST(LabSimRunnerTest, scenario_steps_for_clock_disk_pause_and_crash_faults_become_simulator_faults) {
    const auto plan = plan_for_simulator(scenario_of(R"(
[[step]]
at = 1.0
clock = "2 offset=-5s"
[[step]]
at = 1.1
disk = "1 slow=20ms"
[[step]]
at = 1.2
pause = "3 500ms"
[[step]]
at = 1.3
fault = "2 crash-recovery --every 300ms --down 100ms"
[[step]]
at = 2.5
heal = true
)"),
                                         1);
    ASSERT_TRUE(plan.has_value()) << plan.error().message;
    std::map<std::string, int> told;
    for (const sim::PlannedFault& planned : plan->scenario.plan) {
        ++told[in_words(std::get<faults::Order>(planned.what))];
    }
    EXPECT_EQ(told["replica 2: clock offset=-5s"], 1);
    EXPECT_EQ(told["replica 1: disk slow=20ms"], 1);
    EXPECT_EQ(told["replica 3: stopped for 500 ms"], 1);
    // Up 300 ms, down 100 ms, from 1.3 s until it is healed at 2.5 s.
    EXPECT_EQ(told["replica 2: killed (kill -9)"], 3);
    EXPECT_EQ(told["replica 2: started again"], 3);
    EXPECT_EQ(told["everything healed"], 1);
    EXPECT_EQ(plan->step_of.size(), plan->scenario.plan.size());
}

TEST(LabSimRunnerTest, a_scenario_step_that_cannot_be_simulated_is_rejected_with_a_reason) {
    const auto plan = plan_for_simulator(scenario_of(R"(
[[step]]
at = 1.0
kill = 1
[[step]]
at = 2.0
expect-restart-refused = 1
)",
                                                     "[cluster]\nfault_model = \"crash\"\ncrash_mode = \"stop\"\n"),
                                         1);
    ASSERT_FALSE(plan.has_value());
    EXPECT_EQ(plan.error().code, Errc::invalid_argument);
    EXPECT_NE(plan.error().message.find("needs real processes"), std::string::npos) << plan.error().message;
}

TEST(LabSimRunnerTest, a_simulation_reports_its_progress_and_can_be_canceled) {
    RunOptions options;
    std::vector<std::string> phases;
    options.progress = [&](const Progress& progress) {
        if (phases.empty() || phases.back() != progress.phase) {
            phases.push_back(progress.phase);
        }
    };
    ASSERT_TRUE(run_in_simulator(scenario_of(""), options).has_value());
    EXPECT_EQ(phases, (std::vector<std::string>{"before", "during", "after", "reading back"}));
    const std::atomic<bool> stop{true};
    options.stop = &stop;
    const auto record = run_in_simulator(scenario_of(""), options);
    ASSERT_TRUE(record.has_value());
    EXPECT_LT(record->end_s, 0.1);
    EXPECT_TRUE(record->unfinished);
}

TEST(LabSimRunnerTest, client_requests_are_lost_during_a_partition_and_succeed_after_it_heals) {
    const Record record =
        run(scenario_of("[[step]]\nat = 1\nnet = 'clients -> all cut'\n[[step]]\nat = 3\nnet = 'heal'\n"));
    EXPECT_FALSE(answered_between(record, 1.1, 3));
    EXPECT_TRUE(answered_between(record, 3, 5));
    for (const Message& message : record.messages) {
        const bool is_cut = message.from >= sim::first_client && message.sent_s >= 1 && message.sent_s < 3;
        EXPECT_TRUE(!is_cut || !message.received_s) << message.kind << " at " << message.sent_s;
    }
}

TEST(LabSimRunnerTest, healing_the_network_keeps_the_geographic_delays) {
    const Scenario scenario = scenario_of("[[step]]\nat = 1\nheal = true\n", "[cluster]\ngeography = '80ms'\n");
    EXPECT_GE(evaluate_run(scenario, run(scenario)).during.p50_ms, 80);
}

TEST(LabSimRunnerTest, the_slow_primary_fault_delays_requests_by_the_configured_fraction_of_the_timeout) {
    const auto slowest_ms = [](const std::string& share) {
        const Scenario scenario = scenario_of("[[step]]\nat = 1\nfault = '0 byzantine slow-primary=" + share + "'\n");
        return evaluate_run(scenario, run(scenario)).during.p99_ms;
    };
    EXPECT_NEAR(slowest_ms("0.1"), 60, 35);  // of 400 ms; who comes just after a block waits for two
    EXPECT_GT(slowest_ms("0.6"), 240);
}

TEST(LabSimRunnerTest, two_cloned_replicas_of_four_break_agreement_but_one_does_not) {
    const auto agreement = [](const std::string& twins, const std::string& split) {
        const std::string text =
            "title = 't'\nparagraph = 'p'\nrunners = ['sim']\nexpect.beyond_model = true\n"
            "times = {before = 0.5, during = 0.5, after = 0.5}\ncluster.twins = " +
            twins + "\n[[step]]\nat = 0\nsplit = \"" + split + " views=0\"\n";
        const Scenario scenario = parse_scenario(text, "twins").value();
        return evaluate_run(scenario, run(scenario)).agreement;
    };
    EXPECT_EQ(agreement("[0]", "0,1,2 | 0',3"), true);
    EXPECT_EQ(agreement("[0, 1]", "0,1,2 | 0',1',3"), false);
}

TEST(LabParameterSweepTest, quartiles_are_interpolated_between_samples) {
    const Spread spread = spread_of({40, 10, 30, 20}).value();
    EXPECT_EQ(std::tuple(spread.min, spread.q1, spread.median, spread.q3, spread.max),
              std::tuple(10, 17.5, 25, 32.5, 40));
    EXPECT_FALSE(spread_of({}));
}

TEST(LabParameterSweepTest, labels_are_escaped_in_csv_html_and_svg) {
    Sweep sweep{"s", "<b>", "@path", 1, 1, false, {{"=1+1<b>", std::vector<SweepPoint>(1)}}};
    sweep.series.front().points.front().value = "-5";
    EXPECT_NE(sweep_csv(sweep).find("\n'=1+1<b>,'@path,-5,0,0,"), std::string::npos);
    sweep.series.front().cluster = sweep.series.front().workload = "<b>";
    EXPECT_EQ(figure_html(sweep_figure(sweep, {"<b>", "<b>"})).find("<b>"), std::string::npos);
    EXPECT_EQ(figure_svg(sweep_figure(sweep, {"<b>", "<b>"})).find("<b>"), std::string::npos);
}

}  // namespace
}  // namespace loyal::lab
