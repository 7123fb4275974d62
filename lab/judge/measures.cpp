#include "lab/judge/measures.h"

#include "base/assert.h"

namespace loyal::lab {

std::optional<double> measure(const Verdict& verdict, std::string_view name) {
    if (name == "p50_ms" || name == "p99_ms") {
        const double ms = name == "p50_ms" ? verdict.during.p50_ms : verdict.during.p99_ms;
        return verdict.during.ok > 0 ? std::optional(ms) : std::nullopt;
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
    LOYAL_ASSERT(name == "messages_per_op", "the name must be one of measure_names");
    return verdict.messages_per_op;
}

std::array<std::optional<double>, 3> phase_rates(const Run& run) {
    const Record& record = run.record;
    const auto rate = [&record](const PhaseNumbers& phase, double from_s) {
        return record.unfinished && record.end_s <= from_s ? std::nullopt : std::optional(phase.ops_per_s);
    };
    return {rate(run.verdict.before, 0), rate(run.verdict.during, record.during_from_s),
            rate(run.verdict.after, record.during_to_s)};
}

}  // namespace loyal::lab
