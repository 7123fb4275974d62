#include "cli/console/activity.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/bench/stages.h"
#include "cli/console/untrusted.h"

namespace loyal::cli {
namespace {

Json operations_of(const Json& row) {
    return count_or_null(json_field(json_field(row, "costs"), "operations"));
}

}  // namespace

std::optional<double> operations_per_s(const consensus::Quorum& quorum, const Json& before, const Json& after,
                                       double seconds) {
    std::vector<double> counts;
    for (const Json& later : after["replicas"]) {
        for (const Json& earlier : before["replicas"]) {
            const Json begin = operations_of(earlier), end = operations_of(later);
            // The counter starts at zero again when a replica restarts.
            if (earlier["id"] == later["id"] && !begin.is_null() && !end.is_null() && begin <= end) {
                counts.push_back(end.get<double>() - begin.get<double>());
            }
        }
    }
    if (counts.size() <= 2 * quorum.fb || seconds <= 0) {
        return std::nullopt;
    }
    std::sort(counts.begin(), counts.end());
    return counts[counts.size() / 2] / seconds;
}

std::optional<double> write_latency_ms(std::uint16_t primary, const std::vector<client::ReplicaStatus>& before,
                                       const std::vector<client::ReplicaStatus>& after) {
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
