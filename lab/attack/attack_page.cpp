#include "lab/attack/attack_page.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <ranges>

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

using Json = nlohmann::ordered_json;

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
    std::ranges::iota(plan.step_of, std::size_t{0});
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

// Returns the message of a `sent` or `received` event in the player's format.
Json played_message_of(const Transcript& run, Transcript::Index index) {
    const Transcript::Event& sent = run.events[run.sending_of(index)];
    const auto arrival = run.first([&sent](const Transcript::Event& event) {
        return event.kind == Transcript::Event::Kind::received && event.item == sent.item;
    });
    const Transcript::Message& message = run.messages[sent.item];
    const replica::MessageSummary& summary = message.summary;
    return played_message({in_seconds(sent.at),
                           arrival.transform([&run](auto at) { return in_seconds(run.events[at].at); }), message.from,
                           message.to, summary.kind, summary.view, summary.height, summary.detail, summary.excerpt});
}

// Marks a message with the number of its first step. Adds the message if the player's selection lacks it.
void assign_to_step(Json& messages, const Json& message, std::size_t number) {
    const auto is_same = [&message](const Json& other) {
        return std::ranges::all_of(
            std::array{"t", "from", "to", "kind", "view", "height", "block", "sure"},
            [&](const char* field) { return other.value(field, Json()) == message.value(field, Json()); });
    };
    auto found = std::ranges::find_if(messages, is_same);
    if (found == messages.end()) {
        const auto is_later = [&message](const Json& other) { return other["t"] > message["t"]; };
        found = messages.insert(std::ranges::find_if(messages, is_later), message);
    }
    found->emplace("step", number);
}

// Returns the TypeScript type `Story`, without steps.
Json story_json(const AttackStory& story, const std::string& opening, const std::string& end) {
    Json blocks = Json::array();
    for (const consensus::BlockRef& block : story.named) {
        blocks.push_back(block.id.short_hex());
    }
    return {{"opening", opening}, {"steps", Json::array()}, {"end", end}, {"blocks", blocks}};
}

// The player draws a fork if the property is agreement. For any other property it shows only the story's text.
// The violation follows the messages that are sent at the moment of the failure.
Violation breach_of(const AttackStory& story, const Transcript& broken) {
    Violation violation{Property::linearizable, story.broken, {}, {}, {}, {}, in_seconds(broken.end + 1)};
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
    runs[0].verdict.violations = {breach_of(story, broken)};
    std::vector<double> steps_s;
    for (const AttackStory::Step& step : story.steps) {
        steps_s.push_back(in_seconds(step.until));
    }
    if (!attack.change.empty()) {
        runs.push_back(played_run(sound));
        runs[1].scenario.variant = "with all rules on";
    }
    Scenario all = runs[0].scenario;
    all.title = title;
    Json plays = Json::array();
    for (Run& run : runs) {
        Lesson& layout = run.scenario.lesson.emplace();
        layout.tab = title;
        layout.stage = "replicas";
        layout.book = "value";
        layout.show = {"log"};
        keep_notable_moments(run.record, run.verdict, steps_s);
        all.variants.push_back(run.scenario);
        plays.push_back(play_of(run));
        plays.back()["story"] = story_json(story, story.instead, story.instead);
    }
    plays[0]["story"] = story_json(story, fmt::format("{}", fmt::join(story.opening, " ")), story.broken);
    for (const auto& [index, step] : std::views::enumerate(story.steps)) {
        plays[0]["story"]["steps"].push_back(
            {{"text", step.text}, {"t", in_ms(step.at)}, {"until", in_ms(step.until)}});
        for (const Transcript::Index event : step.messages) {
            assign_to_step(plays[0]["messages"], played_message_of(broken, event), static_cast<std::size_t>(index) + 1);
        }
    }
    if (!story.fork) {
        plays[0]["breach"]["property"] = story.guarantee == "liveness" ? "live" : "checked";
    }
    Json chapter = chapter_of(all);
    chapter["runs"] = std::move(plays);
    return render_player(title, {{"mode", "shared"}, {"chapters", Json::array({chapter})}});
}

}  // namespace loyal::lab
