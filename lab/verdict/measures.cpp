#include "lab/verdict/measures.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/assert.h"

namespace loyal::lab {

std::optional<double> measure(const Verdict& verdict, std::string_view name) {
    if (is_latency(name)) {
        const double ms = name == "p50_ms" ? verdict.during.p50_ms : verdict.during.p99_ms;
        return verdict.during.requests > 0 ? std::optional(ms) : std::nullopt;
    }
    if (name == "ops_per_s") {
        return verdict.during.ops_per_s;
    }
    if (name == "longest_gap_s") {
        return verdict.longest_gap_s;
    }
    if (name == "recovery_s") {
        return verdict.recovery_s;
    }
    if (name == "view_changes") {
        return static_cast<double>(verdict.view_changes);
    }
    const PhaseCosts& costs = verdict.fault_phase;
    if (name == "messages_per_op") {  // It divides two rates, because the samples may cover only a part of the phase.
        const double operations = verdict.during.ops_per_s * costs.seconds;
        return operations > 0 ? std::optional(static_cast<double>(total_of(costs.traffic).messages) / operations)
                              : std::nullopt;
    }
    const auto per_commit = [&costs](std::uint64_t total, double unit) {
        const double value = static_cast<double>(total) / unit;
        return total > 0 && costs.commits > 0 ? std::optional(value / static_cast<double>(costs.commits))
                                              : std::nullopt;
    };
    if (name == "messages_per_commit") {
        return per_commit(total_of(costs.traffic).messages, 1);
    }
    if (name == "bytes_per_commit") {
        return per_commit(total_of(costs.traffic).bytes, 1);
    }
    LOYAL_ASSERT(name == "cpu_ms_per_commit", "the name must be one of measure_names");
    return per_commit(costs.cpu_us, 1'000);
}

double measured_until_s(const Scenario& scenario, const Record& record) {
    return record.unfinished ? record.end_s : std::max(scenario.times.total(), record.load_until_s);
}

const char* gap_name(const Scenario& scenario) {
    return scenario.workload.clients > 0 ? "longest time without a response" : "longest wait for a response";
}

std::array<std::optional<double>, 3> phase_rates(const Run& run) {
    const Record& record = run.record;
    const auto rate = [&record](const PhaseNumbers& phase, double from_s) {
        return record.unfinished && record.end_s <= from_s ? std::nullopt : std::optional(phase.ops_per_s);
    };
    return {rate(run.verdict.before, 0), rate(run.verdict.during, record.during_from_s),
            rate(run.verdict.after, record.during_to_s)};
}

PerCommitByKind per_commit_by_kind(const Verdict& verdict) {
    PerCommitByKind kinds;
    if (const auto commits = static_cast<double>(verdict.fault_phase.commits); commits > 0) {
        for (const auto& [kind, traffic] : verdict.fault_phase.traffic) {
            kinds[kind] = {static_cast<double>(traffic.messages) / commits,
                           static_cast<double>(traffic.bytes) / commits};
        }
    }
    return kinds;
}

std::string per_commit_text(const Verdict& verdict) {
    constexpr std::size_t kinds_shown_max = 4;
    std::multimap<double, std::string, std::greater<>> by_count;
    for (const auto& [kind, each] : per_commit_by_kind(verdict)) {
        by_count.emplace(each.messages, fmt::format("{:.1f} {}", each.messages, kind));
    }
    if (by_count.empty()) {
        return "";
    }
    std::vector<std::string> kinds;
    for (const auto& [count, text] : by_count) {
        if (kinds.size() <= kinds_shown_max) {
            kinds.push_back(kinds.size() < kinds_shown_max ? text : "...");
        }
    }
    const std::optional<double> cpu_ms = measure(verdict, "cpu_ms_per_commit");
    return fmt::format("{:.1f} messages ({}), {:.0f} bytes{}", measure(verdict, "messages_per_commit").value_or(0),
                       fmt::join(kinds, ", "), measure(verdict, "bytes_per_commit").value_or(0),
                       cpu_ms ? fmt::format(", {:.2f} ms of the busiest replica's CPU", *cpu_ms) : "");
}

std::string unanswered_text(const Verdict& verdict) {
    std::vector<std::string> parts;
    for (const auto& [name, phase] : {std::pair("before", &verdict.before), std::pair("during", &verdict.during),
                                      std::pair("after", &verdict.after)}) {
        if (phase->unanswered > 0) {
            parts.push_back(fmt::format("{} of {} due {} the faults", phase->unanswered, phase->requests, name));
        }
    }
    return fmt::format("{}", fmt::join(parts, ", "));
}

std::string actions_text(const Record& record) {
    std::vector<std::string> parts;
    for (const auto& [replica, count] : record.actions) {
        parts.push_back(fmt::format("replica {} {}", replica,
                                    count == 0   ? "never acted"
                                    : count == 1 ? "acted once"
                                                 : fmt::format("acted {} times", count)));
    }
    return fmt::format("{}", fmt::join(parts, "; "));
}

std::string cpu_text(const sim::CpuCosts& cpu) {
    return cpu.is_free()
               ? "not charged"
               : fmt::format(
                     "charged: {} us to sign, {} us to verify, {} us per message, {} ns per byte, {} us per block",
                     cpu.sign_us, cpu.verify_us, cpu.message_us, cpu.byte_ns, cpu.block_us);
}

}  // namespace loyal::lab
