#include "lab/attack/attack_page.h"

#include <algorithm>
#include <numeric>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "consensus/quorum_switch.h"
#include "lab/report/page.h"
#include "lab/report/play.h"
#include "lab/run/sim_runner.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {
namespace {

double in_seconds(sim::TimeUs time) {
    return in_ms(time) / 1000;
}

// Describes a generated scenario in the lab's terms, as far as the recorder and the player need it.
Scenario lab_scenario_of(const Transcript& run) {
    const sim::Scenario& generated = run.scenario;
    Scenario scenario;
    scenario.name = "attack";
    scenario.cluster.replicas = static_cast<std::uint16_t>(generated.n);
    scenario.cluster.fault_model = generated.fault_model;
    scenario.cluster.twins = generated.twins;
    scenario.cluster.timers.heartbeat_ms = generated.core.heartbeat_ms;
    scenario.workload.clients = static_cast<std::uint16_t>(generated.workload.clients);
    scenario.times = {0, in_seconds(run.end + sim::ms), 0};
    for (const sim::PlannedFault& planned : generated.plan) {
        Step& step = scenario.steps.emplace_back();
        step.at_s = in_seconds(planned.at);
        if (const auto* order = std::get_if<faults::Order>(&planned.what)) {
            step.orders = {*order};
        }
    }
    return scenario;
}

// The simulator's checkers have judged the run. The lab's own checks do not know all operations of its workloads.
Run played_run(const Transcript& transcript) {
    const sim::Scenario& generated = transcript.scenario;
    Run run{lab_scenario_of(transcript), {}, {}};
    SimPlan plan{generated, std::vector<std::size_t>(generated.plan.size())};
    std::iota(plan.step_of.begin(), plan.step_of.end(), std::size_t{0});
    run.record = record_generated_run(run.scenario, plan);
    run.record.traitors = generated.traitors;
    run.record.q = static_cast<std::uint16_t>(
        consensus::under_rules(generated.quorum(), consensus::RuleSet(generated.core.rules_off)).q);
    for (const std::uint16_t id : generated.schedule.empty() ? std::vector<std::uint16_t>() : generated.traitors) {
        run.record.facts.push_back({{"lies", id, {{"fault", "search"}, {"plain", "does what the search chose"}}}, 0});
    }
    std::ranges::stable_sort(run.record.facts, {}, &Fact::at_s);
    run.verdict.outcome = transcript.result.passed ? Outcome::as_expected : Outcome::violated;
    return run;
}

// The player shows text between asterisks in bold.
std::string without_markup(const std::string& text) {
    std::string plain;
    for (const char c : text) {
        plain += c == '*' ? "*\u2060" : std::string(1, c);
    }
    return plain;
}

Lesson narration(const std::string& title, const std::string& start, const std::string& end) {
    Lesson lesson;
    lesson.tab = title;
    lesson.stage = "replicas";
    lesson.book = "value";
    lesson.show = {"log"};
    lesson.narration = {"start: " + without_markup(start)};
    lesson.end = without_markup(end);
    return lesson;
}

// The player draws a fork if the property is agreement. For any other property it shows only the story's text.
Violation breach_of(const AttackStory& story, const Transcript& broken) {
    Violation violation{Property::linearizable, story.broken, {}, {}, {}, {}, in_seconds(broken.end)};
    if (story.fork) {
        violation.property = Property::agreement;
        violation.replicas = story.fork->replicas;
        violation.height = story.fork->height;
    }
    return violation;
}

}  // namespace

std::string attack_page(const Attack& attack, const AttackStory& story, const Transcript& broken,
                        const Transcript& sound) {
    const std::string change = attack.change.empty() ? "with all rules on" : attack.change.text();
    const std::string title = "An attack " + change;
    std::vector<Run> runs = {played_run(broken)};
    runs[0].scenario.variant = change;
    Lesson attack_lesson = narration(title, fmt::format("{}", fmt::join(story.opening, " ")), story.broken);
    for (const AttackStory::Step& step : story.steps) {
        attack_lesson.narration.push_back(fmt::format("at {}: {}", in_ms(step.at), without_markup(step.text)));
    }
    runs[0].scenario.lesson = attack_lesson;
    runs[0].verdict.violations = {breach_of(story, broken)};
    if (!attack.change.empty()) {
        runs.push_back(played_run(sound));
        runs[1].scenario.variant = "with all rules on";
        runs[1].scenario.lesson = narration(title, story.instead, story.instead);
    }
    Scenario all = runs[0].scenario;
    all.title = title;
    nlohmann::ordered_json plays = nlohmann::ordered_json::array();
    for (Run& run : runs) {
        keep_notable_moments(run.record, run.verdict);
        all.variants.push_back(run.scenario);
        plays.push_back(play_of(run));
    }
    if (!story.fork) {
        plays[0]["breach"]["property"] = story.guarantee == "liveness" ? "live" : "checked";
    }
    nlohmann::ordered_json chapter = chapter_of(all);
    chapter["runs"] = std::move(plays);
    return render_player(title, {{"mode", "shared"}, {"chapters", nlohmann::ordered_json::array({chapter})}});
}

}  // namespace loyal::lab
