#include "cli/cluster/cluster_status.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "config/fault_model_names.h"
#include "crypto/identity.h"
#include "health/verdict.h"
#include "kvstore/operation/quota_level.h"

namespace loyal::cli {
namespace {

// Returns the position of the first replica whose pending membership change at least `needed` replicas report.
std::optional<std::size_t> reporter_of_agreed_change(const health::ReportedStatuses& replicas, std::size_t needed) {
    for (std::size_t i = 0; i < replicas.size(); ++i) {
        const auto& change = replicas[i].change;
        const auto is_same = [&](const auto& other) { return other.change && other.change->id == change->id; };
        if (change && !change->id.empty() &&
            static_cast<std::size_t>(std::ranges::count_if(replicas, is_same)) >= needed) {
            return i;
        }
    }
    return std::nullopt;
}

// Returns one replica's JSON row. The long-established fields come first, in a fixed order. The others follow in the
// order of the response.
Json status_row(const ClusterStatus& status, const health::ReportedStatus& replica, const std::string& response) {
    const Json sent = replica.reachable ? parse_untrusted_json(response) : Json::object();
    Json row = {{"id", replica.id}, {"reachable", replica.reachable}};
    for (const char* field : {"role", "view", "executed", "stable_checkpoint", "lag", "clock", "suspicion", "fault",
                              "uptime_s", "db_bytes", "state_digest", "alarms"}) {
        row[field] = json_field(sent, field);
    }
    if (row["alarms"].is_null()) {
        row["alarms"] = Json::array();
    }
    if (!replica.reachable) {
        row["why"] = replica.why;
    }
    for (const auto& [name, value] : sent.items()) {
        if (name != "name" && name != "conviction_proofs" && name != "commit_certificates") {
            row.emplace(name, Json(value));
        }
    }
    row.emplace("version", Json());
    row.emplace("execution_rules", Json());
    if (const auto name = status.names.find(replica.id); name != status.names.end()) {
        row["name"] = name->second;
    }
    row["takes_part"] = status.health.taking_part.contains(replica.id);
    return row;
}

Json name_or_null(const std::string& name) {
    return name.empty() ? Json() : Json(name);
}

}  // namespace

ClusterStatus cluster_status(const config::Cluster& cluster, const std::vector<client::ReplicaStatus>& responses) {
    const consensus::Membership membership = cluster.membership();
    const std::size_t needed = membership.quorum().w;
    ClusterStatus status;
    status.replicas = health::parse_statuses(responses);
    for (const health::ReportedStatus& replica : status.replicas) {
        if (const auto* entry = cluster.replica(replica.id); entry != nullptr && !entry->name.empty()) {
            status.names[replica.id] = entry->name;
        }
    }
    status.epoch = membership.epoch().value;
    status.failure_model = config::fault_model_name(cluster);
    status.health = health::cluster_health(membership, crypto::Ed25519Verifier(), status.replicas);
    status.change_reporter = reporter_of_agreed_change(status.replicas, needed);
    status.upgrade = upgrade_progress(status.replicas, membership.quorum());
    status.peers = peer_reports(status.replicas, needed);
    status.throttled = agreed_throttled(status.replicas, needed);
    status.quotas = agreed_quotas(status.replicas, needed);
    return status;
}

Json status_document(const ClusterStatus& status, const std::vector<client::ReplicaStatus>& responses) {
    Json rows = Json::array(), throttled = Json::array(), quotas = Json::array();
    for (std::size_t i = 0; i < responses.size(); ++i) {
        rows.push_back(status_row(status, status.replicas.at(i), responses[i].json));
    }
    for (const ThrottledParty& party : status.throttled) {
        throttled.push_back({{"kind", party.kind}, {"name", name_or_null(party.name)}, {"replicas", party.reporters}});
    }
    for (const kvstore::QuotaUse& use : status.quotas) {
        quotas.push_back({{"organization", use.organization},
                          {"guest", name_or_null(use.guest)},
                          {"used_bytes", use.used_bytes},
                          {"limit_bytes", use.limit_bytes},
                          {"level", kvstore::name_of(kvstore::level_of(use))}});
        if (use.forecast) {
            quotas.back()["full_in_s"] = use.forecast->full_in_s;
            quotas.back()["bytes_per_hour"] = use.forecast->bytes_per_hour;
        }
    }
    const std::optional<UpgradeProgress>& upgrade = status.upgrade;
    Json document = health::health_fields(status.health);
    document.update(
        Json{{"failure_model", status.failure_model},
             {"summary", health::verdict(status.health, status.failure_model)},
             {"epoch", status.epoch},
             {"change", status.change_reporter ? rows[*status.change_reporter]["change"] : Json()},
             {"upgrade", upgrade ? Json{{"waits_for", upgrade->waits_for}, {"text", upgrade->text}} : Json()},
             {"round_trips_ms", round_trips_json(status.peers)},
             {"on_trial", status.peers.on_trial},
             {"passed_over", status.peers.passed_over},
             {"throttled", throttled},
             {"quotas", quotas},
             {"replicas", rows}});
    return document;
}

}  // namespace loyal::cli
