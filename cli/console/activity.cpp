#include "cli/console/activity.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "cli/bench/stages.h"
#include "cli/console/untrusted.h"

namespace loyal::cli {
namespace {

std::optional<std::uint64_t> operations_of(const health::ReportedStatus& replica) {
    return replica.costs && replica.costs->contains("operations") ? exact_count(replica.costs->at("operations"))
                                                                  : std::nullopt;
}

}  // namespace

std::optional<double> operations_per_s(const consensus::Quorum& quorum, const health::ReportedStatuses& before,
                                       const health::ReportedStatuses& after, double seconds) {
    std::vector<double> counts;
    for (const health::ReportedStatus& later : after) {
        for (const health::ReportedStatus& earlier : before) {
            const auto begin = operations_of(earlier), end = operations_of(later);
            // The counter starts at zero again when a replica restarts.
            if (earlier.id == later.id && begin && end && *begin <= *end) {
                counts.push_back(static_cast<double>(*end - *begin));
            }
        }
    }
    if (counts.size() <= 2 * quorum.fb || seconds <= 0) {
        return std::nullopt;
    }
    std::ranges::sort(counts);
    return counts[counts.size() / 2] / seconds;
}

std::optional<double> write_latency_ms(MemberNumber primary, const health::ReportedStatuses& before,
                                       const health::ReportedStatuses& after) {
    constexpr double plausible_ms_max = 600'000;
    for (const Json& row : stages_between(before, after)) {
        if (row["id"] == primary && row.contains("ordered")) {
            double sum = 0;
            // The stage "synced" is part of "ordered".
            for (const char* stage : {"received", "checked", "ordered", "executed", "answered"}) {
                sum += row.contains(stage) ? row[stage]["mean_ms"].get<double>() : 0;
            }
            return sum <= plausible_ms_max ? std::optional(sum) : std::nullopt;
        }
    }
    return std::nullopt;
}

}  // namespace loyal::cli
