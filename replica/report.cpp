#include "replica/report.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/quota_level.h"
#include "replica/health.h"
#include "replica/learner_status.h"
#include "replica/upgrade.h"

namespace loyal::replica {
namespace {

using Json = nlohmann::ordered_json;

Json ms_of(std::int64_t us) {
    return static_cast<double>(us) / 1'000;
}

// Rounds an estimate to three decimals. Infinity becomes null, because JSON cannot represent it.
Json rounded(double value) {
    return std::isfinite(value) ? Json(std::round(value * 1'000) / 1'000) : Json();
}

bool has_majority(const ClockView& clock) {
    return clock.verdict == ClockVerdict::inside || clock.verdict == ClockVerdict::outside;
}

// The peers' offsets are relative to this replica's clock, and this replica's offset is relative to the majority's
// time.
Json clock_json(const Report& report) {
    const ClockView& clock = report.clock;
    Json json;
    json["offset_ms"] = has_majority(clock) ? ms_of(clock.offset_us) : Json();
    json["uncertainty_ms"] = has_majority(clock) ? ms_of(clock.uncertainty_us) : Json();
    json["verdict"] = name_of(clock.verdict);
    json["outside_by_ms"] = has_majority(clock) ? ms_of(clock.outside_by_us) : Json();
    json["jumps"] = clock.own_jumps;
    json["wall_clock_steps"] = report.clock_steps;
    json["time_ahead_ms"] = rounded(report.time_ahead_s * 1'000);
    json["peers"] = Json::object();
    for (std::size_t i = 0; i < clock.peers.size(); ++i) {
        if (const auto& peer = clock.peers[i]) {
            json["peers"][report.label_of(i)] = {{"offset_ms", ms_of(peer->offset_us)},
                                                 {"uncertainty_ms", ms_of(peer->uncertainty_us)},
                                                 {"round_trip_ms", ms_of(peer->round_trip_us)},
                                                 {"age_ms", peer->age_ms},
                                                 {"jumps", clock.peer_jumps.at(i)}};
        }
    }
    return json;
}

Json suspicion_json(const Report& report) {
    Json json = Json::object();
    for (std::size_t i = 0; i < report.core.suspicion.size(); ++i) {
        if (!report.is_self(i)) {
            json[report.label_of(i)] = rounded(report.core.suspicion[i].phi);
        }
    }
    return json;
}

// The failure detector's inputs and timeouts.
Json detector_json(const Report& report) {
    Json json;
    json["progress_timeout_ms"] = report.core.progress_timeout_ms;
    json["last_time_out"] = report.core.last_time_out.empty() ? Json() : Json(report.core.last_time_out);
    json["view_changes"] = report.core.view_changes;
    json["peers"] = Json::object();
    for (std::size_t i = 0; i < report.core.suspicion.size(); ++i) {
        const consensus::PeerSuspicion& peer = report.core.suspicion[i];
        if (!report.is_self(i)) {
            json["peers"][report.label_of(i)] = {
                {"heartbeat_interval_ms", rounded(peer.interval_ms)},
                {"order_latency_ms", peer.order_latency_ms ? rounded(*peer.order_latency_ms) : Json()},
                {"deposed", peer.deposed},
                {"round_trip_ms", peer.round_trip_ms ? rounded(*peer.round_trip_ms) : Json()},
                {"bytes_per_s", peer.bytes_per_s ? Json(*peer.bytes_per_s) : Json()},
                {"on_trial", peer.on_trial},
                {"passed_over", peer.passed_over}};
        }
    }
    return json;
}

std::string phase_name(TransferPhase phase) {
    switch (phase) {
        case TransferPhase::fetching: return "fetching";
        case TransferPhase::opening: return "opening";
        case TransferPhase::executing: return "executing again";
        case TransferPhase::waiting: return "waiting";
        case TransferPhase::handed_over: return "installing";
        case TransferPhase::none: break;
    }
    return "";
}

// Returns the progress of the running state transfer, or null if there is none.
Json transfer_json(const Report& report) {
    if (report.core.state_lost.empty() || !report.state.transferring) {
        return {};
    }
    const kvstore::FetchProgress& progress = report.state.progress;
    return {{"checkpoint", report.state.target.value},
            {"phase", phase_name(report.state.phase)},
            {"buckets", progress.buckets_done},
            {"of", progress.buckets_total},
            {"records_fetched", progress.records_fetched},
            {"records_local", progress.records_local},
            {"bytes", progress.bytes},
            {"peers_dropped", progress.peers_dropped},
            {"in_place", report.state.in_place},
            {"missing_bytes", report.state.missing_bytes}};
}

// Several recent heights are reported, because two replicas are rarely at the same height when they are queried.
Json recent_digests_json(const Report& report) {
    Json digests = Json::object();
    for (const auto& [height, digest] : report.recent_digests) {
        digests[std::to_string(height)] = digest;
    }
    return digests;
}

Json commit_certificates_json(const Report& report) {
    Json json = Json::array();
    for (const Bytes& certificate : report.commit_certificates) {
        json.push_back(to_hex(certificate));
    }
    return json;
}

Json silent_peers_json(const Report& report) {
    Json json = Json::array();
    for (std::size_t i = 0; i < report.peers.statuses.size(); ++i) {
        if (!report.is_self(i) && report.peers.statuses[i].silent) {
            json.push_back(report.id_of(i));
        }
    }
    return json;
}

Json change_json(const Report& report) {
    if (!report.change) {
        return {};
    }
    return {{"id", report.change->id},
            {"pending_s", report.change->pending_ms / 1'000},
            {"waits_for", report.change->waits_for},
            {"problem", report.change->problem.empty() ? Json() : Json(report.change->problem)}};
}

Json learner_json(const Report& report) {
    if (report.role != MemberRole::learner) {
        return {};
    }
    const LearnerStatus status = learner_status(report);
    const std::uint64_t left = report.state.transferring ? report.state.progress.bytes_left : 0;
    return {{"reason", config::describe(status.reason).name},
            {"detail", status.detail.empty() ? Json() : Json(status.detail)},
            {"bytes", report.state.transferring ? report.state.progress.bytes : report.peer_bytes_in},
            {"bytes_left", left > 0 ? Json(left) : Json()}};
}

void add_versions(Json& json, const Report& report) {
    const double pending_s = upgrade_pending_s(report);
    json["version"] = release_version();
    json["execution_rules"] = report.core.feature_version.newest;
    json["execution_rules_in_force"] = report.core.feature_version.in_force;
    json["upgrade"] = pending_s > 0 ? Json{{"pending_s", static_cast<std::uint64_t>(pending_s)},
                                           {"waits_for", report.upgrade.waits_for},
                                           {"held", report.upgrade.held}}
                                    : Json();
    json["can_go_back"] = report.upgrade.can_go_back;
}

// Since start: what this replica sent to others, signed, checked, synced and executed.
Json costs_json(const Report& report) {
    return {{"messages", report.peer_frames_out},   {"bytes", report.peer_bytes_out},
            {"signatures", report.node.signatures}, {"verifications", report.verifications},
            {"syncs", report.log_transactions},     {"operations", report.node.operations_executed}};
}

Json experiment_json(const Report::ExperimentCounts& counts) {
    Json traffic = Json::object();
    for (const auto& [kind, each] : counts.traffic) {
        traffic[kind] = {{"messages", each.messages}, {"bytes", each.bytes}};
    }
    return {{"traffic", std::move(traffic)},
            {"actions", counts.actions ? Json(*counts.actions) : Json()},
            {"cpu_us", counts.cpu_us}};
}

// The totals are cumulative. To measure an interval, query twice and subtract.
Json stages_json(const Report& report) {
    Json json = Json::object();
    for (std::size_t i = 0; report.stage_times != nullptr && i < stages; ++i) {
        const Durations& durations = report.stage_times->of(static_cast<Stage>(i));
        json[std::string(name_of(static_cast<Stage>(i)))] = {{"count", durations.total()},
                                                             {"microseconds", durations.sum_us()}};
    }
    return json;
}

Json throttled_json(const Report& report) {
    Json json = Json::array();
    for (const Throttled& each : report.throttled) {
        json.push_back({{"kind", each.kind},
                        {"name", each.name.empty() ? Json() : Json(each.name)},
                        {"resource", consensus::name_of(each.resource)},
                        {"for_s", each.for_s},
                        {"sustained", is_sustained(each)}});
    }
    return json;
}

Json quotas_json(const Report& report) {
    Json json = Json::array();
    for (const kvstore::QuotaUse& use : fullest_quotas(report)) {
        json.push_back({{"organization", use.organization},
                        {"guest", use.guest.empty() ? Json() : Json(use.guest)},
                        {"used_bytes", use.used_bytes},
                        {"limit_bytes", use.limit_bytes == 0 ? Json() : Json(use.limit_bytes)}});
        if (use.forecast) {
            json.back()["full_in_s"] = use.forecast->full_in_s;
            json.back()["bytes_per_hour"] = use.forecast->bytes_per_hour;
        }
    }
    return json;
}

bool belongs_to(const kvstore::ClientRecord& client, const std::string& organization) {
    return client.affiliation && client.affiliation->organization ==
                                     (organization == kvstore::guest_without_organization ? "" : organization);
}

// Approvers and auditors see every party, because they must be able to name one that should be removed.
bool may_see(const kvstore::ClientRecord* reader, const Throttled& party) {
    if (party.kind == "replica" || party.kind == "unauthenticated") {
        return true;
    }
    return reader != nullptr &&
           (kvstore::may_inspect(*reader) ||
            (party.kind == "organization" ? belongs_to(*reader, party.name) : reader->name == party.name));
}

// As in `loyal usage`, a client needs a permission on one of the owner's prefixes. A guest does not see other guests.
bool may_see(const kvstore::ClientRecord& reader, const kvstore::QuotaUse& use, const consensus::Policy& policy) {
    const consensus::Organization* owner = policy.named(use.organization);
    const auto is_accessible = [&reader](const std::string& prefix) {
        return std::ranges::any_of(reader.grants, [&prefix](const kvstore::Grant& grant) {
            return kvstore::overlap(grant.prefix, view_of(prefix));
        });
    };
    return (use.guest.empty() || belongs_to(reader, use.guest) || belongs_to(reader, use.organization) ||
            kvstore::may_anything(reader, kvstore::right_auditor)) &&
           owner != nullptr && std::ranges::any_of(owner->prefixes, is_accessible);
}

Json reasons_json(const std::vector<Reason>& reasons) {
    Json json = Json::array();
    for (const Reason& reason : reasons) {
        json.push_back({{"name", reason.name},
                        {"hinders", name_of(reason.hinders)},
                        {"text", reason.text},
                        {"remedy", reason.remedy}});
    }
    return json;
}

Json alarms_json(const std::vector<Reason>& reasons) {
    Json json = Json::array();
    for (const Reason& reason : reasons) {
        json.push_back(sentence(reason));
    }
    return json;
}

// Together no longer than the longest single proof, so that the status response stays within its limit.
Json conviction_proofs_json(const Report& report) {
    Json json = Json::array();
    std::size_t bytes_left = limits::evidence_bytes_max;
    for (const auto& [member, proof] : report.conviction_proofs) {
        if (proof.size() <= bytes_left) {
            bytes_left -= proof.size();
            json.push_back(to_hex(proof));
        }
    }
    return json;
}

Json age_json(std::optional<std::uint64_t> ms) {
    return ms ? Json(static_cast<double>(*ms) / 1'000) : Json();
}

// Adds the fields that the status and health responses share.
void add_health(Json& json, const Report& report, const std::vector<Reason>& reasons) {
    json["alarms"] = alarms_json(reasons);
    json["healthy"] = is_healthy(reasons);
    json["reasons"] = reasons_json(reasons);
    json["convicted"] = report.convicted;
    json["last_commit_s"] = age_json(report.last_commit_ms);
    json["oldest_request_s"] = age_json(report.oldest_request_ms);
}

}  // namespace

Report report_of(const Node& node) {
    Report report;
    report.core = node.status();
    report.node = node.counters();
    report.executed = node.executed_height().value;
    report.executed_digest = node.state().executed_digest.hex();
    for (const auto& [height, digest] : node.state().recent_states) {
        report.recent_digests.emplace_back(height.value, digest.hex());
    }
    report.commit_certificates = node.commit_samples().encoded();
    report.replicas = node.state().quorum.n;
    report.quorum = node.state().quorum.q;
    report.peers = node.peers_view();
    report.oldest_request_ms = node.core().oldest_request_ms();
    return report;
}

std::uint64_t lag_of(const Report& report) {
    const std::uint64_t highest = std::max(report.peers.committed, report.core.committed.height).value;
    return highest > report.executed ? highest - report.executed : 0;
}

bool is_far_behind(const Report& report) {
    return is_far(lag_of(report));
}

std::string role_of(const Report& report) {
    if (report.core.halted) {
        return "halted";
    }
    if (report.role != MemberRole::voter) {
        return report.role == MemberRole::learner ? "newcomer" : "leaver";
    }
    if (!report.core.state_lost.empty()) {
        return report.core.state_loss == consensus::StateLoss::diverged ? "diverged" : "recovering";
    }
    if (report.core.amnesiac) {
        return "recovering";
    }
    if (is_far_behind(report)) {
        return "recovering";
    }
    return report.core.is_primary ? "primary" : "backup";
}

double upgrade_pending_s(const Report& report) {
    return report.core.feature_version.in_force < report.core.feature_version.newest ? report.uptime_s : 0;
}

std::string progress_text(const KeeperStatus& state) {
    if (!state.transferring) {
        return "waiting for a checkpoint certified by a quorum";
    }
    const std::string target = " the state at height " + std::to_string(state.target.value);
    const std::size_t percent =
        100 * state.progress.buckets_done / std::max<std::size_t>(1, state.progress.buckets_total);
    if (state.missing_bytes > 0) {
        constexpr std::uint64_t mebibyte = 1U << 20U;
        return "the transfer of" + target + " needs about " +
               std::to_string((state.missing_bytes + mebibyte - 1) / mebibyte) + " MiB more disk space";
    }
    if (state.has_no_source) {
        return "no connected peer has" + target;
    }
    switch (state.phase) {
        case TransferPhase::fetching: return "fetching" + target + ", " + std::to_string(percent) + " %";
        case TransferPhase::executing: return "replaying the log on" + target;
        case TransferPhase::waiting:
            return "waiting to retry the transfer of" + target + (state.error.empty() ? "" : " (" + state.error + ")");
        default: return phase_name(state.phase) + target;
    }
}

bool is_sustained(const Throttled& throttled) {
    constexpr std::uint64_t sustained_s = 30;
    return throttled.for_s >= sustained_s;
}

std::vector<kvstore::QuotaUse> fullest_quotas(const Report& report) {
    std::vector<kvstore::QuotaUse> quotas = report.quotas;
    std::ranges::stable_sort(quotas, kvstore::is_fuller);
    quotas.resize(std::min(quotas.size(), kvstore::quotas_listed_max));
    return quotas;
}

Report visible_to(Report report, const kvstore::ClientRecord* reader, const std::optional<consensus::Policy>& policy) {
    // Until a replica has a state of the governed epochs, it knows only permissions that the policy has replaced.
    if (reader != nullptr && policy && !reader->affiliation) {
        reader = nullptr;
    }
    std::erase_if(report.throttled, [reader](const Throttled& party) { return !may_see(reader, party); });
    std::erase_if(report.quotas, [&](const kvstore::QuotaUse& use) {
        return reader == nullptr || !policy || !may_see(*reader, use, *policy);
    });
    if (reader != nullptr && !kvstore::may_anything(*reader, kvstore::right_auditor)) {
        const auto reads = [](const kvstore::Grant& grant) { return (grant.rights & kvstore::right_read) != 0; };
        const auto first = std::ranges::find_if(reader->grants, reads);
        report.read_prefix = first == reader->grants.end() ? Bytes() : first->prefix;
    }
    return report;
}

std::string status_json(const Report& report) {
    Json json;
    json["id"] = report.id;
    json["reachable"] = true;
    json["role"] = role_of(report);
    json["view"] = report.core.entered.value;
    json["executed"] = report.executed;
    json["stable_checkpoint"] = report.core.stable_checkpoint.value;
    json["lag"] = lag_of(report);
    json["clock"] = clock_json(report);
    json["suspicion"] = suspicion_json(report);
    json["fault"] = report.fault;
    json["uptime_s"] = static_cast<std::uint64_t>(report.uptime_s);
    json["db_bytes"] = report.db_bytes;
    json["state_digest"] = report.executed_digest;
    add_health(json, report, reasons_of(report));
    const auto quorum = works_with(report);
    json["works_with"] = quorum ? Json(*quorum) : Json();
    json["links"] = report.peer_links;
    json["silent_peers"] = silent_peers_json(report);
    json["takes_writes"] = !report.refuses_writes;
    add_versions(json, report);
    json["recent_digests"] = recent_digests_json(report);
    if (!report.read_prefix.empty()) {
        json["read_prefix"] = to_hex(report.read_prefix);
    }
    json["commit_certificates"] = commit_certificates_json(report);
    json["detector"] = detector_json(report);
    json["costs"] = costs_json(report);
    json["experiment"] = report.experiment ? experiment_json(*report.experiment) : Json();
    json["stages"] = stages_json(report);
    json["accusations"] = report.accusations;
    json["conviction_proofs"] = conviction_proofs_json(report);
    json["watches"] = report.watches;
    json["transfer"] = transfer_json(report);
    json["repairs"] = {{"state", report.repairs.states}, {"log_records", report.repairs.log_records}};
    json["db_used_bytes"] = report.db_used_bytes;
    json["db_quota_bytes"] = report.state_quota.limit_bytes;
    json["erasure"] = {{"revision", report.state.erased.revision.value},
                       {"height", report.state.erased.height.value},
                       {"in_progress", report.state.erasing.has_value()}};
    json["epoch"] = report.epoch;
    json["change"] = change_json(report);
    json["learner"] = learner_json(report);
    json["settings"] = {{"window", report.window},
                        {"checkpoint_interval", report.checkpoint_interval},
                        {"history_revisions", report.history_revisions},
                        {"lock_idle_ms", report.lock_idle_ms},
                        {"state_format", static_cast<unsigned>(report.state_format)}};
    json["timers"] = consensus::timers_as<Json>(report.timers);
    json["timers_agreed"] = report.timers_agreed;
    json["disk_free_bytes"] = report.disk_free_bytes + report.disk_held_bytes;
    json["throttled"] = throttled_json(report);
    json["quotas"] = quotas_json(report);
    json["bans"] = Json::array();
    for (const auto& [id, remaining_ms] : report.bans_ms) {
        json["bans"].push_back({{"id", id}, {"remaining_ms", remaining_ms}});
    }
    return json.dump();
}

std::string health_json(const Report& report) {
    const std::vector<Reason> reasons = reasons_of(report);
    Json json;
    json["status"] = is_healthy(reasons) ? "ok" : "unhealthy";
    json["id"] = report.id;
    json["role"] = role_of(report);
    json["view"] = report.core.entered.value;
    json["executed"] = report.executed;
    json["lag"] = lag_of(report);
    json["links"] = report.peer_links;
    json["quorum"] = report.quorum;
    add_health(json, report, reasons);
    return json.dump();
}

}  // namespace loyal::replica
