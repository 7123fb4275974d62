#include "lab/attack/attack_report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "crypto/identity.h"
#include "faults/traitor_file.h"
#include "lab/attack/attack_page.h"
#include "lab/attack/attack_story.h"
#include "lab/attack/search.h"
#include "lab/report/text.h"
#include "sim/export/message_log.h"
#include "sim/rules/rule_table.h"
#include "sim/swarm.h"

namespace loyal::lab {
namespace {

std::string target_text(const Attack& attack) {
    const std::string change = attack.change.empty() ? "with all rules on" : attack.change.text();
    return attack.traitor ? change + ", with the traitor file" : change;
}

std::string directory_name(const Attack& attack) {
    constexpr std::size_t name_bytes_max = 80;
    return attack.change.empty()
               ? "attack"
               : fmt::format("attack-{}", fmt::join(attack.change.words(), "-")).substr(0, name_bytes_max);
}

// Says what else is known about a rule whose removal the search did not notice.
std::string other_evidence(const sim::RuleEntry& entry) {
    if (const auto* redundant = std::get_if<sim::Redundant>(&entry.evidence)) {
        return fmt::format("{} is redundant. {}", entry.name, redundant->proof);
    }
    if (const auto* test = std::get_if<sim::DirectedTest>(&entry.evidence)) {
        return fmt::format("The attack on {} needs faults that random seeds rarely combine. The test {} shows it.",
                           entry.name, test->name);
    }
    return entry.kind == sim::RuleClass::speed
               ? fmt::format("{} affects only speed or fairness. Measure it with `loyal lab sweep`.", entry.name)
               : "";
}

nlohmann::ordered_json summary_json(const Attack& attack, const AttackReport& report) {
    return {{"found", report.found}, {"change", attack.change.words()}, {"story", report.lines}};
}

std::string json_text(const nlohmann::ordered_json& json) {
    return json.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

AttackReport nothing_found(const Attack& target, const AttackSearch& search, const SearchResult& result) {
    AttackReport report;
    report.lines = {fmt::format("No attack found {}: none of {} in {} {}.", target_text(target),
                                counted(result.runs, "run"), seconds_text(static_cast<double>(search.time_ms) / 1000),
                                result.counts_stalls ? "failed because of the change" : "violated safety"),
                    "This is no proof that there is none. Search longer with --time, or elsewhere with --seed."};
    for (const sim::RuleEntry& entry : sim::rule_table()) {
        if (std::string text = other_evidence(entry); target.change.removes(entry.name) && !text.empty()) {
            report.lines.push_back(std::move(text));
        }
    }
    auto json = summary_json(target, report);
    json["runs"] = result.runs;
    report.json = json_text(json);
    return report;
}

// `result` is that of a child process. It shows whether this process can repeat the run and survive.
AttackReport explain(const Attack& attack, const sim::RunResult& result) {
    AttackReport report;
    report.found = !result.passed;
    report.name = directory_name(attack);
    const std::string hash = fmt::format("{:016x}", result.numbers.trace_hash);
    if (result.passed) {
        report.lines = {fmt::format("The saved run breaks no guarantee {}.", target_text(attack))};
        report.json = json_text(summary_json(attack, report));
        return report;
    }
    report.files = {{"attack.json", attack_to_json({attack, hash})}};
    if (is_aborted(result) || is_aborted(sim::run_isolated(attack.with_rules().scenario()))) {
        report.lines = {fmt::format("The run fails {}. It has no story, because it or its replay aborts the simulator.",
                                    target_text(attack)),
                        readable(result.failure)};
        report.json = json_text(summary_json(attack, report));
        return report;
    }
    const Transcript broken = transcribe(attack.scenario()), sound = transcribe(attack.with_rules().scenario());
    const AttackStory story = narrate_attack(attack, broken, sound);
    report.lines = story.lines();
    report.files.insert(report.files.end(), {{"story.txt", fmt::format("{}\n", fmt::join(report.lines, "\n"))},
                                             {"player.html", attack_page(attack, story, broken, sound)},
                                             {"trace.txt", broken.trace}});
    auto json = summary_json(attack, report);
    json["guarantee"] = story.guarantee;
    json["ends_at_warning"] = story.ends_at_warning;
    json["violation"] = broken.violation;
    json["trace_hash"] = hash;
    for (const AttackStory::Step& step : story.steps) {
        json["steps"].push_back({{"at_ms", in_ms(step.at)}, {"text", step.text}});
    }
    report.runs = {broken.scenario};
    if (!attack.change.empty()) {
        report.runs.push_back(sound.scenario);
        json["with_rule"] = {{"passed", sound.result.passed}, {"text", story.instead}};
    }
    report.json = json_text(json);
    return report;
}

}  // namespace

Result<AttackReport> find_attack(const AttackSearch& search) {
    crypto::initialize();
    Attack target;
    target.change = TRY(sim::parse_protocol_change(search.change));
    target.replicas = search.replicas;
    if (!search.traitor_file.empty()) {
        const std::string line = TRY(faults::load_traitor_files("script=" + search.traitor_file));
        target.traitor = TRY(faults::parse_fault(line));
    } else if (target.change.quorum || target.change.removes("quorum-overlap") ||
               target.change.removes("quorum-available")) {  // A quorum size means little without a cluster size.
        target.replicas = search.replicas.value_or(attack_replicas_min);
    }
    TRY(check_attack(target));
    const SearchResult result = TRY(search_attack(target, search));
    if (!result.attack) {
        return nothing_found(target, search, result);
    }
    AttackReport report = explain(*result.attack, sim::run_isolated(result.attack->scenario()));
    report.warning = result.is_shrunk ? "" : "The time limit stopped the shrinking; --time may give a simpler story.";
    return report;
}

Result<AttackReport> replay_attack(const std::string& text) {
    crypto::initialize();
    const SavedAttack saved = TRY(attack_from_json(text));
    const sim::RunResult result = sim::run_isolated(saved.attack.scenario());
    AttackReport report = explain(saved.attack, result);
    if (fmt::format("{:016x}", result.numbers.trace_hash) != saved.trace_hash) {
        report.warning = "This run differs from the saved one: the file was edited, or another version wrote it.";
    }
    return report;
}

Result<void> export_attack_messages(const sim::Scenario& run, const std::filesystem::path& json,
                                    const std::filesystem::path& shiviz) {
    sim::MessageLog log(json, shiviz);
    sim::RunOptions options;
    options.observer = &log;
    (void)sim::run_scenario(run, options);
    log.finish();
    return log.failure() ? Result<void>(fail(Errc::io, *log.failure())) : Result<void>();
}

}  // namespace loyal::lab
