#include "cli/console/overview.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>

#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"
#include "cli/terminal/replica_numbers.h"
#include "health/verdict.h"

namespace loyal::cli {
namespace {

using health::ReportedStatus;

constexpr std::size_t word_bytes_max = 24, fault_text_bytes_max = 80;
constexpr double duration_max = 1e13;

// Returns the highest view that `needed` replicas report for the current epoch.
std::optional<consensus::View> agreed_view(const ClusterStatus& status, std::size_t needed) {
    std::map<std::uint64_t, std::size_t, std::greater<>> reports;
    for (const ReportedStatus& replica : status.replicas) {
        if (const auto view = exact_count(replica.view); view && replica.epoch == status.epoch) {
            ++reports[*view];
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
std::optional<std::uint64_t> agreed_height(const ClusterStatus& status, std::size_t needed) {
    std::vector<std::uint64_t> heights;
    for (const ReportedStatus& replica : status.replicas) {
        if (const auto height = exact_count(replica.executed)) {
            heights.push_back(*height);
        }
    }
    std::ranges::sort(heights, std::greater<>());
    return heights.size() < needed ? std::nullopt : std::optional(heights[needed - 1]);
}

// An isolated replica reports no lag, because it does not know of newer blocks.
std::optional<std::uint64_t> lag_of(const ReportedStatus& replica, std::optional<std::uint64_t> height) {
    const auto executed = exact_count(replica.executed), claimed = exact_count(replica.lag);
    if (!executed || !height) {
        return claimed;
    }
    return std::max(*height - std::min(*height, *executed), claimed.value_or(0));
}

template <class Duration>
Json duration_or_null(const std::optional<Duration>& duration) {
    return duration && std::fabs(static_cast<double>(*duration)) <= duration_max ? Json(*duration) : Json();
}

Json replica_json(const config::ReplicaEntry& entry, const ReportedStatus& replica, bool takes_part,
                  std::optional<std::uint64_t> height) {
    return {{"id", entry.id},
            {"name", display_text(entry.name)},
            {"address", display_text(peer_address_of(entry))},
            {"reachable", replica.reachable},
            {"takes_part", takes_part},
            {"role", text_or_null(replica.role, word_bytes_max)},
            {"lag", count_or_null(lag_of(replica, height))},
            {"clock_offset_ms", duration_or_null(replica.clock.offset_ms)},
            {"clock_uncertainty_ms", duration_or_null(replica.clock.uncertainty_ms)},
            {"db_bytes", count_or_null(replica.db_bytes)},
            {"disk_free_bytes", count_or_null(replica.disk_free_bytes)},
            {"uptime_s", duration_or_null(replica.uptime_s)},
            {"version", text_or_null(replica.version, word_bytes_max)},
            {"fault", replica.fault == "none" ? Json() : text_or_null(replica.fault, fault_text_bytes_max)},
            {"throttling", throttling_text(replica)}};
}

}  // namespace

Json overview_of(const config::Cluster& cluster, const ClusterStatus& status) {
    const consensus::Quorum quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    const std::optional<consensus::View> view = agreed_view(status, quorum.w);
    const std::optional<std::uint64_t> height = agreed_height(status, quorum.w);
    Json fields = health::health_fields(status.health);
    fields["epoch"] = status.epoch;
    fields["failure_model"] = status.failure_model;
    fields["round_trips_ms"] = round_trips_json(status.peers);
    Json overview = Json::object();
    for (const char* field : {"healthy", "condition", "writes", "epoch", "n", "f", "quorum", "failure_model",
                              "taking_part", "tolerates", "convicted", "round_trips_ms"}) {
        overview[field] = fields[field];
    }
    overview["primary"] = view && status.health.taking_part.size() >= quorum.q
                              ? Json(cluster.replicas[consensus::primary_of(*view, quorum.n).value].id)
                              : Json();
    overview["height"] = height ? Json(*height) : Json();
    overview["change"] = status.change() != nullptr ? Json(display_text(status.change()->id)) : Json();
    Json replicas = Json::array();
    for (const ReportedStatus& replica : status.replicas) {
        if (const config::ReplicaEntry* entry = cluster.replica(replica.id)) {
            replicas.push_back(replica_json(*entry, replica, status.health.taking_part.contains(replica.id), height));
        }
    }
    overview["replicas"] = std::move(replicas);
    return overview;
}

}  // namespace loyal::cli
