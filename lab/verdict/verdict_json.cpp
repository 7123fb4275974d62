#include "lab/verdict/verdict_json.h"

#include <algorithm>
#include <cmath>

#include <nlohmann/json.hpp>

#include "base/fast_paths.h"
#include "lab/verdict/history_line.h"
#include "lab/verdict/measures.h"
#include "lab/verdict/run_class.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

Json held_json(const Held& held) {
    return held ? Json(*held) : Json();
}

double rounded(double value) {
    return std::round(value * 1000.0) / 1000.0;
}

Json phase_json(const PhaseNumbers& phase) {
    return Json{{"ok", phase.ok},
                {"failed", phase.failed},
                {"unknown", phase.unknown},
                {"p50_ms", rounded(phase.p50_ms)},
                {"p99_ms", rounded(phase.p99_ms)},
                {"max_ms", rounded(phase.max_ms)},
                {"requests", phase.requests},
                {"unanswered", phase.unanswered}};
}

Json evidence_json(const std::vector<EvidenceFound>& all) {
    Json list = Json::array();
    for (const EvidenceFound& found : all) {
        list.push_back({{"kind", found.kind},
                        {"culprit", found.culprit},
                        {"by", found.by},
                        {"at_s", rounded(found.at_s)},
                        {"id", found.id},
                        {"verified", found.verified},
                        {"explanation", found.explanation}});
    }
    return list;
}

Json violations_json(const std::vector<Violation>& all) {
    Json list = Json::array();
    for (const Violation& violation : all) {
        list.push_back({{"property", name_of(violation.property)},
                        {"text", violation.text},
                        {"height", violation.height ? Json(*violation.height) : Json()},
                        {"key", violation.key ? Json(*violation.key) : Json()},
                        {"replicas", violation.replicas},
                        {"at_s", violation.at_s ? Json(rounded(*violation.at_s)) : Json()}});
    }
    return list;
}

Json measure_json(const Verdict& verdict, const char* name) {
    const std::optional<double> value = measure(verdict, name);
    return value ? Json(rounded(*value)) : Json();
}

Json per_commit_json(const Verdict& verdict) {
    Json kinds = Json::object();
    for (const auto& [kind, each] : per_commit_by_kind(verdict)) {
        kinds[kind] = {{"messages", rounded(each.messages)}, {"bytes", rounded(each.bytes)}};
    }
    return {{"commits", verdict.fault_phase.commits},
            {"messages", measure_json(verdict, "messages_per_commit")},
            {"bytes", measure_json(verdict, "bytes_per_commit")},
            {"cpu_ms", measure_json(verdict, "cpu_ms_per_commit")},
            {"by_kind", std::move(kinds)}};
}

Json actions_json(const Record& record) {
    Json actions = Json::object();
    for (const auto& [replica, count] : record.actions) {
        actions[std::to_string(replica)] = count;
    }
    return actions;
}

Json cpu_costs_json(const Run& run) {
    const sim::CpuCosts& cpu = run.scenario.cluster.cpu;
    if (!run.verdict.simulated || cpu.is_free()) {
        return nullptr;
    }
    return {{"sign_us", cpu.sign_us},
            {"verify_us", cpu.verify_us},
            {"message_us", cpu.message_us},
            {"byte_ns", cpu.byte_ns},
            {"block_us", cpu.block_us}};
}

Json json_of(const Run& run) {
    const Verdict& verdict = run.verdict;
    return Json{{"scenario", verdict.scenario},
                {"fault_model", verdict.fault_model},
                {"n", verdict.n},
                {"seed", verdict.seed},
                {"protocol",
                 {{"without", run.scenario.cluster.change.without},
                  {"quorum", run.record.q},
                  {"fast_commits", run.scenario.cluster.has_fast_path() &&
                                       run.scenario.allows_fast_commits(verdict.simulated) &&
                                       (verdict.simulated || takes(FastPath::fast_commit))}}},
                {"expected", verdict.expected},
                {"verdict", name_of(verdict.outcome)},
                {"agreement", held_json(verdict.agreement)},
                {"linearizable", held_json(verdict.linearizable)},
                {"durable", held_json(verdict.durable)},
                {"live", held_json(verdict.live)},
                {"recovery_s", verdict.recovery_s ? Json(rounded(*verdict.recovery_s)) : Json()},
                {"ops", verdict.ops},
                {"ops_per_s",
                 {{"before", rounded(verdict.before.ops_per_s)},
                  {"during", rounded(verdict.during.ops_per_s)},
                  {"after", rounded(verdict.after.ops_per_s)}}},
                {"evidence", evidence_json(verdict.evidence)},
                {"once", held_json(verdict.once)},
                {"longest_gap_s", rounded(verdict.longest_gap_s)},
                {"simulated", verdict.simulated},
                {"variant", verdict.variant.empty() ? Json() : Json(verdict.variant)},
                {"waits_for", verdict.waits_for.empty() ? Json() : Json(verdict.waits_for)},
                {"summary", summary_of(verdict)},
                {"result", words_for(class_of(run)).name},
                {"view_changes", verdict.view_changes},
                {"trace_hash", verdict.trace_hash.empty() ? Json() : Json(verdict.trace_hash)},
                {"reasons", verdict.reasons},
                {"violations", violations_json(verdict.violations)},
                {"phases",
                 {{"before", phase_json(verdict.before)},
                  {"during", phase_json(verdict.during)},
                  {"after", phase_json(verdict.after)}}},
                {"actions", actions_json(run.record)},
                {"per_commit", per_commit_json(verdict)},
                {"messages_per_op", measure_json(verdict, "messages_per_op")},
                {"rate_limit", verdict.rate_limit.empty() ? Json() : Json(verdict.rate_limit)},
                {"cpu_costs", cpu_costs_json(run)}};
}

}  // namespace

std::string verdict_json(const std::vector<Run>& runs) {
    if (runs.empty()) {
        return "{}\n";
    }
    // The top-level fields come from the first variant with the worst outcome.
    const Outcome outcome = outcome_of(runs);
    const auto worst = std::ranges::find_if(runs, [&](const Run& run) { return run.verdict.outcome == outcome; });
    Json json = json_of(worst == runs.end() ? runs.front() : *worst);
    json["verdict"] = name_of(outcome);
    if (runs.size() > 1) {
        Json variants = Json::array();
        for (const Run& run : runs) {
            variants.push_back(json_of(run));
        }
        json["variants"] = std::move(variants);
    }
    return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string history_jsonl(const std::vector<Operation>& operations) {
    std::vector<const Operation*> order;
    for (const Operation& operation : operations) {
        order.push_back(&operation);
    }
    std::ranges::stable_sort(order, {}, &Operation::call_ns);
    std::string text;
    for (const Operation* operation : order) {
        text += history_line(*operation) + "\n";
    }
    return text;
}

}  // namespace loyal::lab
