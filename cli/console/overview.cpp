#include "cli/console/overview.h"

#include <algorithm>
#include <functional>
#include <map>

#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/cluster/share_status.h"
#include "cli/console/untrusted.h"
#include "cli/terminal/replica_numbers.h"
#include "health/reports.h"

namespace loyal::cli {
namespace {

using health::list_in;

constexpr std::size_t word_bytes_max = 24, fault_text_bytes_max = 80;
constexpr double duration_max = 1e13;

// Returns the highest view that `needed` replicas report for the current epoch.
std::optional<consensus::View> agreed_view(const Json& status, std::size_t needed) {
    std::map<std::uint64_t, std::size_t, std::greater<>> reports;
    for (const Json& row : status["replicas"]) {
        const Json view = count_or_null(row["view"]);
        const Json& epoch = json_field(row, "epoch");  // Release 0.1.0 reports none.
        if (!view.is_null() && (epoch.is_null() || epoch == status["epoch"])) {
            ++reports[view.get<std::uint64_t>()];
        }
    }
    for (const auto& [view, count] : reports) {
        if (count >= needed) {
            return consensus::View(view);
        }
    }
    return std::nullopt;
}

// Returns the greatest height that `needed` replicas report to have executed.
std::optional<std::uint64_t> agreed_height(const Json& status, std::size_t needed) {
    std::vector<std::uint64_t> heights;
    for (const Json& row : status["replicas"]) {
        if (const Json height = count_or_null(row["executed"]); !height.is_null()) {
            heights.push_back(height.get<std::uint64_t>());
        }
    }
    std::sort(heights.begin(), heights.end(), std::greater<>());
    return heights.size() < needed ? std::nullopt : std::optional(heights[needed - 1]);
}

// An isolated replica reports no lag, because it does not know of newer blocks.
Json lag_of(const Json& row, std::optional<std::uint64_t> height) {
    const Json executed = count_or_null(row["executed"]), claimed = count_or_null(row["lag"]);
    if (executed.is_null() || !height) {
        return claimed;
    }
    return std::max(*height - std::min(*height, executed.get<std::uint64_t>()),
                    claimed.is_null() ? 0 : claimed.get<std::uint64_t>());
}

// Returns how many members a replica accuses and how many proofs it claims to have found.
// The page collects the evidence again when this changes.
Json accusation_counts(const Json& row) {
    return Json::array({list_in(row, "convicted").size(), count_or_null(json_field(row, "accusations"))});
}

Json replica_json(const config::ReplicaEntry& entry, const Json& row, std::optional<std::uint64_t> height) {
    const Json& clock = row["clock"];
    return {{"id", entry.id},
            {"name", display_text(entry.name)},
            {"address", display_text(peer_address_of(entry))},
            {"reachable", row["reachable"]},
            {"takes_part", row["takes_part"]},
            {"role", text_or_null(row["role"], word_bytes_max)},
            {"lag", lag_of(row, height)},
            {"clock_offset_ms", number_or_null(json_field(clock, "offset_ms"), duration_max)},
            {"clock_uncertainty_ms", number_or_null(json_field(clock, "uncertainty_ms"), duration_max)},
            {"db_bytes", count_or_null(row["db_bytes"])},
            {"disk_free_bytes", count_or_null(json_field(row, "disk_free_bytes"))},
            {"uptime_s", number_or_null(row["uptime_s"], duration_max)},
            {"version", text_or_null(row["version"], word_bytes_max)},
            {"fault", row["fault"] == "none" ? Json() : text_or_null(row["fault"], fault_text_bytes_max)},
            {"throttling", throttling_text(row)},
            {"accusations", accusation_counts(row)}};
}

}  // namespace

Json overview_of(const config::Cluster& cluster, const Json& status) {
    const consensus::Quorum quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    const std::optional<consensus::View> view = agreed_view(status, quorum.w);
    const std::optional<std::uint64_t> height = agreed_height(status, quorum.w);
    Json overview = Json::object();
    for (const char* field : {"healthy", "condition", "writes", "epoch", "n", "f", "quorum", "fault_model",
                              "taking_part", "tolerates", "convicted", "round_trips_ms"}) {
        overview[field] = status[field];
    }
    overview["primary"] = view && status["taking_part"] >= quorum.q
                              ? Json(cluster.replicas[consensus::primary_of(*view, quorum.n).value].id)
                              : Json();
    overview["height"] = height ? Json(*height) : Json();
    overview["change"] = text_or_null(json_field(status["change"], "id"), message_bytes_max);
    Json replicas = Json::array();
    for (const Json& row : status["replicas"]) {
        if (const config::ReplicaEntry* entry = cluster.replica(row["id"].get<std::uint16_t>())) {
            replicas.push_back(replica_json(*entry, row, height));
        }
    }
    overview["replicas"] = std::move(replicas);
    return overview;
}

}  // namespace loyal::cli
