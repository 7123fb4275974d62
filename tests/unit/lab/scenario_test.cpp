// Scenario files: what they say is understood, and everything else is refused with its place and a remedy.
#include "lab/plan/scenario.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "lab/plan/edit.h"
#include "lab/run/geography_links.h"

namespace loyal::lab {
namespace {

using testing::HasSubstr;

std::string with(const std::string& rest) {
    return "title = \"t\"\nparagraph = \"p\"\n" + rest;
}

Scenario read(const std::string& rest) {
    const Result<Scenario> scenario = parse_scenario(with(rest), "dir/my-idea.toml");
    EXPECT_TRUE(scenario) << scenario.error().message;
    return scenario.value_or(Scenario{});
}

std::string error_of(const std::string& text) {
    const Result<Scenario> scenario = parse_scenario(text, "bad.toml");
    EXPECT_FALSE(scenario) << "accepted:\n" << text;
    return scenario ? "" : scenario.error().message;
}

std::string refusal(const std::string& rest) {
    return error_of(with(rest));
}

TEST(LabScenarioParser, is_parsed_with_the_values_of_its_file) {
    const Scenario scenario = read(R"(
[cluster]
replicas = 7
[timers]
detector = "fixed"
progress_min_ms = 300
[workload]
clients = 3
reads = 10
cas = 5
deletes = 1
rate = 50
[times]
before = 1
during = 2.5
after = 3
[[step]]
at = 2
net = "partition 0,1 | 2,3,4,5,6"
[[step]]
at = 1
fault = "6,5 byzantine equivocate double-vote"
[[step]]
at = 3.5
heal = true
[expect]
evidence = ["E1", "E2"]
against = [5]
recovery_max_s = 3
)");
    EXPECT_EQ(scenario.name, "my-idea");
    EXPECT_EQ(scenario.cluster.replicas, 7);
    EXPECT_FALSE(scenario.cluster.timers.adaptive);
    EXPECT_EQ(scenario.cluster.timers.progress_min_ms, 300U);
    EXPECT_EQ(scenario.cluster.timers.tenure_ms, 0U);
    EXPECT_EQ(scenario.workload.rate_per_s, 50);
    EXPECT_EQ(scenario.times.total(), 6.5);
    ASSERT_EQ(scenario.steps.size(), 3U);
    EXPECT_NE(fault_of<faults::Lies>(scenario.steps[0]), nullptr);  // in order of time
    EXPECT_EQ(scenario.traitors(), (std::vector<std::uint16_t>{5, 6}));
    ASSERT_EQ(scenario.steps[1].orders.size(), 2U);
    EXPECT_EQ(fault_of<faults::Links>(scenario.steps[1])->to, (std::vector<std::uint16_t>{2, 3, 4, 5, 6}));
    EXPECT_TRUE(fault_of<faults::Links>(scenario.steps[1])->fault.cut);
    EXPECT_EQ(scenario.expect.against, (std::vector<std::uint16_t>{5}));
    EXPECT_FALSE(scenario.expect.text.empty());
}

TEST(LabScenarioParser, a_repeated_step_expands_into_one_step_per_repetition) {
    const Scenario scenario = read("[[step]]\nat = 1.5\nnet = \"0 -> 1 cut\"\nrepeat = 3\nevery = 0.5\n");
    ASSERT_EQ(scenario.steps.size(), 3U);
    EXPECT_DOUBLE_EQ(scenario.steps[2].at_s, 2.5);
}

TEST(LabScenarioParser, a_variant_inherits_the_settings_that_it_does_not_override) {
    const Scenario scenario = read(R"(
[cluster]
replicas = 5
fault_model = "crash"
[[variant]]
name = "as it is"
[[variant]]
name = "larger"
[variant.cluster]
replicas = 7
[variant.expect]
recovery_max_s = 2
)");
    ASSERT_EQ(scenario.variants.size(), 2U);
    EXPECT_EQ(scenario.variants[0].cluster.replicas, 5);
    EXPECT_EQ(scenario.variants[1].cluster.replicas, 7);
    EXPECT_EQ(scenario.variants[1].cluster.fault_model, consensus::FaultModel::crash);
    EXPECT_EQ(scenario.variants[1].expect.recovery_max_s, 2);
    EXPECT_EQ(scenario.runs().size(), 2U);
}

TEST(LabScenarioParser, an_unknown_keyword_is_reported_with_file_line_and_a_suggestion) {
    EXPECT_THAT(refusal("[clutser]\n"),
                AllOf(HasSubstr("bad.toml"), HasSubstr("line 3"), HasSubstr("clutser"), HasSubstr("cluster")));
    EXPECT_THAT(refusal("[cluster]\nreplica = 4\n"), AllOf(HasSubstr("line 4"), HasSubstr("replicas")));
    EXPECT_THAT(refusal("[expect]\nviolated = [\"agrement\"]\n"), HasSubstr("agreement"));
    EXPECT_THAT(refusal("[expect]\nevidence = [\"E9\"]\n"), HasSubstr("E1 to E7"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"0 byzantine equivocat\"\n"),
                AllOf(HasSubstr("equivocat"), HasSubstr("equivocate")));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nclock = \"0 offset=yesterday\"\n"), HasSubstr("yesterday"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nnet = \"0 -> 1 dorp=0.3\"\n"), HasSubstr("dorp"));
}

TEST(LabScenarioParser, an_incomplete_file_or_invalid_toml_is_rejected) {
    EXPECT_THAT(error_of("paragraph = \"p\"\n"), HasSubstr("title"));
    EXPECT_THAT(error_of("title = \"t\"\n"), HasSubstr("paragraph"));
    EXPECT_THAT(error_of("title = \n"), HasSubstr("invalid TOML"));
    EXPECT_THAT(refusal("[[step]]\nfault = \"0 byzantine silent\"\n"), HasSubstr("at"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\n"), HasSubstr("has no action"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nkill = \"0\"\npause = \"1 1s\"\n"), HasSubstr("only one action"));
    EXPECT_THAT(refusal("[[variant]]\nname = \"alone\"\n"), HasSubstr("define at least two"));
}

TEST(LabScenarioParser, refuses_a_replica_id_outside_its_cluster) {
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"4 byzantine silent\"\n"),
                AllOf(HasSubstr("no replica 4"), HasSubstr("0 to 3")));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nnet = \"partition 0 | 1,2\"\n"), HasSubstr("must contain all 4"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nnet = \"partition 0,1 | 1,2,3\"\n"), HasSubstr("two groups"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"0,0 byzantine silent\"\n"), HasSubstr("twice"));
}

TEST(LabScenarioParser, more_than_f_byzantine_replicas_are_rejected_unless_explicitly_allowed) {
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"0,1,2,3,4,5,6 byzantine silent\"\n"), HasSubstr("no replica"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"all byzantine silent\"\n[expect]\nbeyond_model = true\n"),
                HasSubstr("at least one must stay correct"));
    const std::string two = "[[step]]\nat = 1\nfault = \"0,1 byzantine silent\"\n";
    EXPECT_THAT(refusal(two), AllOf(HasSubstr("Byzantine replicas (2)"), HasSubstr("violated")));
    EXPECT_EQ(read(two + "[expect]\nbeyond_model = true\n").traitors().size(), 2U);
    EXPECT_THAT(refusal("[cluster]\nreplicas = 3\nfault_model = \"crash\"\n[[step]]\nat = 1\n"
                        "fault = \"0 byzantine silent\"\n"),
                HasSubstr("exceeds the 0"));
}

TEST(LabScenarioParser, a_byzantine_replica_must_be_named_by_its_id) {
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"primary byzantine silent\"\n"), HasSubstr("must be given by ID"));
    EXPECT_EQ(read("[[step]]\nat = 1\nkill = \"primary\"\n[[step]]\nat = 2\nrestart = \"dead\"\n").steps.size(), 2U);
}

TEST(LabScenarioParser, steps_must_fall_within_the_run_and_target_running_replicas) {
    EXPECT_THAT(refusal("[[step]]\nat = 80\nkill = 0\n"), HasSubstr("out of range"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nkill = 0\nrepeat = 9\nevery = 5\n"), HasSubstr("after the run"));
    EXPECT_THAT(refusal("[[step]]\nat = 7\npause = \"0 5s\"\n"), HasSubstr("after the run"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nrestart = 0\n"), HasSubstr("no earlier step stopped it"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nkill = 0\n[[step]]\nat = 2\nkill = 0\n"), HasSubstr("already down"));
    EXPECT_THAT(refusal("[times]\nbefore = 0\n"), HasSubstr("before"));
    EXPECT_THAT(refusal("[cluster]\nreplicas = 3\nfault_model = \"crash\"\ncrash_mode = \"stop\"\n[[step]]\nat = 1\n"
                        "kill = 0\n[[step]]\nat = 2\nrestart = 0\n"),
                HasSubstr("expect-restart-refused"));
}

TEST(LabScenarioParser, parses_steps_that_lose_and_roll_back_disks) {
    const Scenario scenario = read(R"(
[cluster]
checkpoint_interval = 32
[[step]]
at = 1
save-disk = 3
[[step]]
at = 2
roll-back-disk = 3
[[step]]
at = 2.5
restart = 3
[[step]]
at = 3
lose-disk = "1,2"
[[step]]
at = 3.5
restart = "1,2"
[[step]]
at = 4
power-cut = "0,3"
[[step]]
at = 5
restart = "0,3"
)");
    EXPECT_EQ(scenario.cluster.checkpoint_interval, 32U);
    ASSERT_EQ(scenario.steps.size(), 7U);
    EXPECT_EQ(machine_of(scenario.steps[0])->kind, faults::Machine::Kind::save_disk);
    EXPECT_FALSE(is_injection(scenario.steps[0]));
    EXPECT_EQ(machine_of(scenario.steps[1])->kind, faults::Machine::Kind::roll_back_disk);
    EXPECT_EQ(machine_of(scenario.steps[3])->kind, faults::Machine::Kind::lose_disk);
    EXPECT_EQ(scenario.steps[3].orders[0].who.ids, (std::vector<std::uint16_t>{1, 2}));
    EXPECT_EQ(machine_of(scenario.steps[5])->kind, faults::Machine::Kind::power_cut);
    EXPECT_EQ(scenario.steps[5].orders[0].who.ids, (std::vector<std::uint16_t>{0, 3}));
    EXPECT_TRUE(read("[[step]]\nat = 1\npower-cut = true\n").steps[0].orders[0].who.ids.empty()) << "everybody";
    EXPECT_THAT(refusal("[[step]]\nat = 1\nroll-back-disk = 3\n"), HasSubstr("add a save-disk step first"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nlose-disk = 4\n"), HasSubstr("0 to 3"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nlose-disk = 3\n[[step]]\nat = 2\nkill = 3\n"), HasSubstr("already down"));
    EXPECT_THAT(refusal("[cluster]\ncheckpoint_interval = 0\n"), HasSubstr("checkpoint_interval"));
}

TEST(LabScenarioParser, pausing_a_lock_holder_needs_a_workload_with_locks) {
    const std::string locked = "runners = [\"real\"]\n[workload]\nreads = 40\ncas = 60\ncas_by = \"fenced-lock\"\n";
    const Scenario scenario = read(locked + "lock_ttl = \"2s\"\n[[step]]\nat = 1\npause-holder = \"3s\"\n");
    EXPECT_EQ(scenario.workload.cas_by, CasBy::fenced_lock);
    EXPECT_EQ(scenario.workload.lock_ttl_ms, 2'000U);
    ASSERT_EQ(scenario.steps.size(), 1U);
    EXPECT_EQ(scenario.steps[0].kind, Step::Kind::pause_holder);
    EXPECT_EQ(scenario.steps[0].pause_ms, 3'000U);
    EXPECT_TRUE(is_injection(scenario.steps[0]));
    EXPECT_THAT(refusal("[[step]]\nat = 1\npause-holder = \"3s\"\n"), HasSubstr("needs a workload that uses locks"));
    EXPECT_THAT(refusal(locked + "[[step]]\nat = 1\npause-holder = \"soon\"\n"), HasSubstr("invalid duration"));
    EXPECT_THAT(refusal("[workload]\nreads = 40\ncas = 60\ncas_by = \"lock\"\n"), HasSubstr("real"));
    EXPECT_THAT(refusal("runners = [\"real\"]\n[workload]\nreads = 40\ncas = 20\ncas_by = \"lock\"\n"),
                HasSubstr("add up to 100"));
}

TEST(LabScenarioParser, expecting_evidence_against_a_correct_replica_is_rejected) {
    EXPECT_THAT(refusal("[expect]\nevidence = [\"E1\"]\n"), HasSubstr("no Byzantine replica"));
    EXPECT_THAT(refusal("[[step]]\nat = 1\nfault = \"0 byzantine equivocate\"\n[expect]\nagainst = [1]\n"),
                HasSubstr("never Byzantine"));
}

TEST(LabBuiltInScenarios, all_parse_and_together_cover_every_byzantine_behaviour) {
    std::set<std::string> seen;
    EXPECT_GE(shipped_scenarios().size(), 50U);
    for (const ShippedScenario& shipped : shipped_scenarios()) {
        const Result<Scenario> scenario = parse_scenario(shipped.text, std::string(shipped.name) + ".toml");
        ASSERT_TRUE(scenario) << scenario.error().message;
        EXPECT_EQ(scenario->name, shipped.name);
        EXPECT_GT(scenario->paragraph.size(), 60U) << shipped.name << ": say what happens and why";
        for (const Scenario& run : scenario->runs()) {
            for (const Step& step : run.steps) {
                if (const auto* lies = fault_of<faults::Lies>(step)) {
                    for (const faults::Behaviour& behaviour : lies->behaviours) {
                        seen.insert(behaviour.name);
                    }
                }
            }
        }
    }
    for (const faults::BehaviourInfo& behaviour : faults::behaviours()) {
        EXPECT_TRUE(seen.contains(std::string(behaviour.name))) << "no scenario shows " << behaviour.name;
    }
}

TEST(LabBuiltInScenarios, a_misspelt_name_gets_a_hint) {
    const Result<std::string> text = scenario_text("equivocating-primari");
    ASSERT_FALSE(text);
    EXPECT_THAT(text.error().message, HasSubstr("equivocating-primary"));
    EXPECT_TRUE(scenario_text("equivocating-primary"));
}

std::string step(const std::string& line) {
    return "[[step]]\nat = 1\n" + line + "\n";
}

TEST(LabScenarioParser, byzantine_behaviours_with_invalid_arguments_are_rejected_when_parsed) {
    EXPECT_THAT(refusal(step("fault = '0 byzantine mute-to=0'")), HasSubstr("the Byzantine replica itself"));
    EXPECT_THAT(refusal(step("fault = '0 byzantine mute-to=9'")), HasSubstr("no replica 9"));
    EXPECT_THAT(refusal(step("fault = '0 byzantine lie-to-clients=alice'")),
                AllOf(HasSubstr("alice"), HasSubstr("default, lab")));
    EXPECT_THAT(refusal(step("fault = '0 byzantine censor=client:nobody'")), HasSubstr("nobody"));
    EXPECT_THAT(refusal(step("fault = '0 byzantine slow-primary=fast'")), HasSubstr("0.8"));
    (void)read("workload.people = ['Alice']\n" + step("fault = '0 byzantine lie-to-clients=alice slow-primary=0.5'"));
    // Whose key a traitor has is one.
    EXPECT_THAT(refusal(step("fault = '1,2 collude'")), HasSubstr("Byzantine replicas (2)"));
    EXPECT_THAT(refusal(step("fault = '0 byzantine collude=3'")), HasSubstr("Byzantine replicas (2)"));
    EXPECT_THAT(read("cluster.replicas = 7\n" + step("fault = '0 byzantine collude=3'")).traitors(),
                testing::ElementsAre(0, 3));
}

TEST(LabScenarioParser, invalid_consensus_timer_settings_are_rejected_with_an_error_that_names_the_setting) {
    EXPECT_THAT(refusal("[timers]\nheartbeat_ms = 500\n"), AllOf(HasSubstr("line 3"), HasSubstr("progress_min_ms")));
    EXPECT_THAT(refusal("[timers]\ntenure_ms = 10\n"), HasSubstr("tenure_ms"));
    EXPECT_THAT(refusal("[timers]\nphi_threshold = 80\n"), HasSubstr("phi_threshold"));
}

TEST(LabScenarioParser, named_clients_run_scripted_operations) {
    const std::string people = "workload.people = ['Ada', 'Ben']\n";
    const Scenario scenario = read(people + step("ask = 'ben put meeting half past ten'") + step("pause = 'Ada 2s'"));
    const sim::ScriptedOperation* put = scripted_operation_of(scenario.steps.at(0));
    EXPECT_EQ(std::tuple(put->client, put->key, put->value), std::tuple(5U, "meeting", "half past ten"));
    EXPECT_EQ(scripted_operation_of(scenario.steps.at(1))->duration_ms, 2'000U);
    EXPECT_THAT(refusal(people + step("ask = 'cy get k'")), HasSubstr("people = [Ada, Ben]"));
    EXPECT_THAT(refusal(people + step("ask = 'ada put k'")), HasSubstr("put KEY VALUE"));
    EXPECT_THAT(refusal("workload.people = ['Ada', 'ADA']\n"), HasSubstr("already in use"));
    EXPECT_THAT(refusal("workload.clients = 0\n"), HasSubstr("has no clients"));
}

TEST(LabScenarioParser, two_replicas_with_the_same_identity_require_the_simulator_and_can_be_partitioned_per_view) {
    const std::string twins = "runners = ['sim']\ncluster.twins = [0]\n";
    const Scenario scenario = read(twins + step("split = \"0,1 | 0',2,3 views=1..2 kinds=VOTE\""));
    const auto& split = std::get<sim::Split>(*scenario.steps.at(0).cue);
    EXPECT_TRUE(split.parts(0, 2, 1, "VOTE"));
    EXPECT_FALSE(split.parts(sim::first_twin, 2, 1, "VOTE"));
    EXPECT_FALSE(split.parts(0, 2, 3, "VOTE"));
    EXPECT_FALSE(split.parts(0, 2, 1, "PROPOSE"));
    EXPECT_THAT(refusal(twins + step("split = '0,1 | 2,3'")), HasSubstr("every twin"));
    EXPECT_THAT(refusal("cluster.twins = [0]\n"), HasSubstr("runners = [\"sim\"]"));
}

TEST(LabScenarioParser, a_partition_affects_only_the_clients_that_it_lists) {
    const std::string people = "runners = ['sim']\nworkload = {clients = 1, people = ['Ada']}\n";
    const Scenario scenario = read(people + step("split = '0,ada | 1,2,3'"));
    const auto& split = std::get<sim::Split>(*scenario.steps.at(0).cue);
    EXPECT_TRUE(split.parts(sim::first_client + 1, 1, 0, ""));
    EXPECT_FALSE(split.parts(sim::first_client + 1, 0, 0, ""));
    EXPECT_FALSE(split.parts(sim::first_client, 1, 0, ""));
    EXPECT_THAT(refusal(people + step("split = '0,eve | 1,2,3'")), HasSubstr("[workload] people"));
    EXPECT_THAT(refusal(people + step("split = '0,ada | 1,2,3 views=1'")), HasSubstr("only to messages between"));
}

TEST(LabScenarioOverrides, applying_no_overrides_leaves_every_built_in_fault_scenario_unchanged) {
    for (const ShippedScenario& shipped : shipped_scenarios()) {
        Edit edit;
        for (const Scenario& before : parse_scenario(shipped.text, "x").value().runs()) {
            const Scenario after = parse_scenario(edited(shipped.text, edit).value(), "x").value();
            EXPECT_EQ(
                std::tuple(after.paragraph, after.expect.text, after.times.total(), after.lesson.has_value()),
                std::tuple(before.paragraph, before.expect.text, before.times.total(), before.lesson.has_value()));
            EXPECT_TRUE(std::ranges::equal(after.steps, before.steps, [](const Step& a, const Step& b) {
                return a.at_s == b.at_s && a.text == b.text;
            })) << shipped.name;
            ++edit.variant;
        }
    }
}

TEST(LabScenarioOverrides, editing_a_fault_scenario_overrides_its_settings_and_extends_its_duration_for_added_steps) {
    Edit edit;
    edit.settings = {
        {"step.delay", "75ms"}, {"step.slow-primary", "0.5"}, {"step.2.at", "2.5"}, {"timers.heartbeat_ms", "20ms"}};
    edit.steps = {{7.000001, "kill", "3"}};
    const std::string text =
        with(step("net = 'all -> all delay=5ms drop=0.1'") + step("fault = '0 byzantine slow-primary'"));
    const Scenario scenario = parse_scenario(edited(text, edit).value(), "x").value();
    EXPECT_THAT(scenario.steps.at(0).text, AllOf(HasSubstr("delay=75ms"), HasSubstr("drop=0.1")));
    EXPECT_EQ(std::tuple(scenario.steps.at(1).at_s, scenario.steps.at(1).text),
              std::tuple(2.5, "replica 0: byzantine slow-primary=0.5"));
    EXPECT_EQ(scenario.steps.at(2).at_s, 7.000001);
    EXPECT_EQ(scenario.cluster.timers.heartbeat_ms, 20U);
    EXPECT_GE(scenario.times.total(), 13);
    edit.settings = {{"step.jitter", "1ms"}};
    EXPECT_THAT(edited(text, edit).error().message, HasSubstr("no matching step has \"jitter\""));
}

TEST(LabSweepParameter, a_sweep_parameter_is_parsed_from_a_range_or_a_list) {
    using testing::ElementsAre;
    EXPECT_THAT(parse_axis("step.delay=0..1s/500ms")->values, ElementsAre("0ms", "500ms", "1000ms"));
    EXPECT_THAT(parse_axis("step.drop=0..0.3/0.1")->values, ElementsAre("0", "0.1", "0.2", "0.3"));
    EXPECT_THAT(parse_axis("cluster.replicas=4,7")->values, ElementsAre("4", "7"));
    for (const char* bad : {"delay", "=1", "a=", "a=1..2", "a=2..1/1", "a=0..1/0", "a=0..1e9/1", "a=0..nan/1"}) {
        EXPECT_FALSE(parse_axis(bad)) << bad;
    }
}

TEST(LabScenarioParser, the_geography_setting_is_validated_and_sets_latency_and_bandwidth) {
    const ClusterShape cluster =
        read("cluster = {replicas = 7, geography = 'world', mbit = 10, client_site = 6}\n").cluster;
    ASSERT_TRUE(cluster.geography);
    EXPECT_EQ(cluster.geography->round_trip_ms(0, 3), 220U);
    EXPECT_EQ(cluster.geography->bytes_per_s(6), 1'250'000U);
    EXPECT_EQ(cluster.client_site, 6);
    EXPECT_THAT(refusal("cluster.geography = 'mars'\n"), AllOf(HasSubstr("line 3"), HasSubstr("world, far, lan")));
    EXPECT_THAT(refusal("cluster.geography = 80\n"), HasSubstr("such as 80ms"));
    EXPECT_THAT(refusal("cluster.geography = '1h'\n"), HasSubstr("the maximum is 2000ms"));
    EXPECT_THAT(refusal("cluster.mbit = 10\n"), HasSubstr("requires a geography"));
    EXPECT_THAT(refusal("cluster = {geography = 'far', client_site = 4}\n"), HasSubstr("client_site"));
    EXPECT_THAT(refusal("cluster = {geography = 'far', delay = '5ms'}\n"), HasSubstr("cannot be combined"));
}

TEST(LabWanNetworkFaults, injected_network_faults_add_to_the_geographic_delays_until_healed) {
    GeographyLinks links(faults::make_geography("world", 4).value(), 1);
    const auto lines = [](const std::vector<faults::Links>& commands) {
        std::vector<std::string> all;
        for (const faults::Links& command : commands) {
            all.push_back(to_string(faults::Fault(command)));
        }
        return all;
    };
    const std::vector<std::string> healthy = lines(links.all_of(0));
    EXPECT_THAT(healthy, testing::ElementsAre("to=1 delay=33ms rate=2083333", "to=2 delay=45ms rate=2083333",
                                              "to=3 delay=110ms rate=2083333", "to=clients delay=32ms rate=6250000",
                                              "to=requests delay=33ms rate=6250000"));
    EXPECT_THAT(lines(links.inject(0, {{2}, false, {.delay_ms = 5, .rate_bytes_s = 1'000}})),
                testing::ElementsAre("to=2 delay=50ms rate=1000"));
    links.heal(0);
    EXPECT_EQ(lines(links.all_of(0)), healthy);
}

}  // namespace
}  // namespace loyal::lab
