#include "cli/bench/stages.h"

#include <array>
#include <cmath>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"

namespace loyal::cli {

namespace {

struct StageSum {
    std::uint64_t count = 0, microseconds = 0;
};

constexpr std::array<const char*, 6> stage_names = {"received", "checked", "ordered", "synced", "executed", "answered"};

// A counter that is missing or malformed reads as 0. A Byzantine replica can report arbitrary status.
StageSum sum_of(const Json& said, const char* stage) {
    const Json& one = json_field(json_field(said, "stages"), stage);
    return {json_unsigned(one, "count").value_or(0), json_unsigned(one, "microseconds").value_or(0)};
}

Json said_by(const client::ReplicaStatus& answer) {
    return answer.reachable ? parse_untrusted_json(answer.json) : Json();
}

}  // namespace

Json stages_between(const std::vector<client::ReplicaStatus>& before, const std::vector<client::ReplicaStatus>& after) {
    Json replicas = Json::array();
    for (const client::ReplicaStatus& answer : after) {
        const auto same = std::find_if(before.begin(), before.end(),
                                       [&answer](const auto& each) { return each.replica == answer.replica; });
        const Json earlier = same == before.end() ? Json() : said_by(*same), later = said_by(answer);
        if (!earlier.is_object() || !later.is_object()) {
            continue;
        }
        Json row = {{"id", answer.replica.value}, {"role", later.value("role", Json("unknown"))}};
        for (const char* stage : stage_names) {
            const StageSum begin = sum_of(earlier, stage), end = sum_of(later, stage);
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
        std::vector<std::string> row = {replica["id"].dump(),
                                        replica["role"].is_string() ? replica["role"].get<std::string>() : "?"};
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
