#include "cli/bench/stages.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace loyal::cli {

namespace {

constexpr std::array<const char*, 6> stage_names = {"received", "checked", "ordered", "synced", "executed", "answered"};

health::ReportedStatus::Stage sum_of(const health::ReportedStatus& replica, const char* stage) {
    const auto found = replica.stages.find(stage);
    return found == replica.stages.end() ? health::ReportedStatus::Stage() : found->second;
}

}  // namespace

Json stages_between(const health::ReportedStatuses& before, const health::ReportedStatuses& after) {
    Json replicas = Json::array();
    for (const health::ReportedStatus& later : after) {
        const auto earlier = std::ranges::find(before, later.id, &health::ReportedStatus::id);
        if (earlier == before.end() || !earlier->reachable || !later.reachable) {
            continue;
        }
        Json row = {{"id", later.id}, {"role", later.role.value_or("unknown")}};
        for (const char* stage : stage_names) {
            const auto begin = sum_of(*earlier, stage), end = sum_of(later, stage);
            if (end.count > begin.count && end.microseconds >= begin.microseconds) {
                const std::uint64_t count = end.count - begin.count;
                const double mean_us =
                    static_cast<double>(end.microseconds - begin.microseconds) / static_cast<double>(count);
                row[stage] = {{"count", count}, {"mean_ms", std::round(mean_us) / 1e3}};
            }
        }
        replicas.push_back(std::move(row));
    }
    return replicas;
}

std::string stages_text(const Json& stages) {
    std::vector<std::vector<std::string>> rows = {
        {"REPLICA", "ROLE", "RECEIVED MS", "CHECKED MS", "ORDERED MS", "SYNCED MS", "EXECUTED MS", "ANSWERED MS"}};
    for (const Json& replica : stages) {
        std::vector<std::string> row = {replica["id"].dump(), replica["role"].get<std::string>()};
        for (const char* stage : stage_names) {
            row.push_back(replica.contains(stage) ? fmt::format("{:.3f}", replica[stage]["mean_ms"].get<double>())
                                                  : "-");
        }
        rows.push_back(std::move(row));
    }
    return "\nmean time per envelope (received, checked, ordered), per log record (synced, included in ordered) and "
           "per block (executed, answered):\n" +
           table(rows);
}

}  // namespace loyal::cli
