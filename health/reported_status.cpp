#include "health/reported_status.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "base/text/numbers.h"
#include "base/untrusted_json.h"
#include "client/client.h"
#include "consensus/principal.h"
#include "crypto/identity.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/quota_level.h"

namespace loyal::health {
namespace {

// A correct replica stays within these limits. They bound the signatures that a reader verifies and the text it prints.
constexpr std::size_t certificates_max = 128, alarms_max = 256, throttled_parties_max = 16;
constexpr std::array throttled_kinds{"replica", "organization", "client", "unauthenticated"};

// A part of an untrusted JSON document. Every accessor accepts a value of any type.
class Value {
 public:
    explicit Value(const nlohmann::json& json) : json_(&json) {}

    // Returns the field `name`, which is null if it is missing.
    [[nodiscard]] Value operator[](const char* name) const {
        static const nlohmann::json missing;
        const auto found = json_->find(name);
        return Value(found == json_->end() ? missing : *found);
    }
    [[nodiscard]] const nlohmann::json* operator->() const { return json_; }

    [[nodiscard]] bool is(bool flag) const { return json_->is_boolean() && json_->get<bool>() == flag; }
    [[nodiscard]] ReportedStatus::Count count() const { return as<std::uint64_t>(json_->is_number_unsigned()); }
    [[nodiscard]] std::optional<double> number() const { return as<double>(json_->is_number()); }
    [[nodiscard]] std::optional<std::string> text() const { return as<std::string>(json_->is_string()); }
    [[nodiscard]] std::string text_or_empty() const { return text().value_or(""); }

    // Returns the first `most` elements of an array.
    [[nodiscard]] std::vector<Value> elements(std::size_t most = SIZE_MAX) const {
        std::vector<Value> all;
        for (std::size_t i = 0; json_->is_array() && i < std::min(json_->size(), most); ++i) {
            all.emplace_back((*json_)[i]);
        }
        return all;
    }

    [[nodiscard]] std::vector<std::pair<std::string, Value>> fields() const {
        std::vector<std::pair<std::string, Value>> all;
        for (auto field = json_->begin(); json_->is_object() && field != json_->end(); ++field) {
            all.emplace_back(field.key(), Value(*field));
        }
        return all;
    }

    // Returns the fields whose names are decimal numbers, such as heights or replica IDs.
    template <class Number>
    [[nodiscard]] std::map<Number, Value> numbered_fields() const {
        std::map<Number, Value> all;
        for (const auto& [name, value] : fields()) {
            if (const auto key = parse_number<Number>(name); key && std::to_string(*key) == name) {
                all.emplace(*key, value);
            }
        }
        return all;
    }

 private:
    template <class T>
    [[nodiscard]] std::optional<T> as(bool has_type) const {
        return has_type ? std::optional<T>(json_->get<T>()) : std::nullopt;
    }

    const nlohmann::json* json_;
};

ReplicaIds parse_ids(Value list) {
    ReplicaIds ids;
    for (const Value element : list.elements()) {
        if (const auto id = element.count(); id && *id <= UINT16_MAX) {
            ids.insert(static_cast<MemberNumber>(*id));
        }
    }
    return ids;
}

ReportedStatus::Counts parse_counts(Value object) {
    ReportedStatus::Counts counts;
    for (const auto& [name, value] : object.fields()) {
        if (const auto count = value.count()) {
            counts.emplace(name, *count);
        }
    }
    return counts;
}

std::vector<Bytes> parse_hex_strings(Value list, std::size_t most) {
    std::vector<Bytes> all;
    for (const Value element : list.elements(most)) {
        const std::string hex = element.text_or_empty();
        if (Bytes bytes(hex.size() / 2); parse_hex(hex, bytes) && to_hex(bytes) == hex) {
            all.push_back(std::move(bytes));
        }
    }
    return all;
}

// Returns the name of a client or an organization, an empty string for null, and nullopt if the name is invalid.
std::optional<std::string> parse_name(Value value) {
    const std::string name = value.text_or_empty();
    const bool is_valid =
        value->is_null() || crypto::is_valid_key_name(name) || name == kvstore::guest_without_organization;
    return is_valid ? std::optional(name) : std::nullopt;
}

void parse_consensus(Value json, ReportedStatus& status) {
    status.role = json["role"].text();
    status.epoch = json["epoch"].count();
    status.view = json["view"].count();
    status.executed = json["executed"].count();
    status.stable_checkpoint = json["stable_checkpoint"].count();
    status.lag = json["lag"].count();
    status.state_digest = json["state_digest"].text_or_empty();
    for (const auto& [height, value] : json["recent_digests"].numbered_fields<std::uint64_t>()) {
        if (auto digest = value.text()) {
            status.recent_digests.emplace(height, std::move(*digest));
        }
    }
    status.commit_certificates = parse_hex_strings(json["commit_certificates"], certificates_max);
    if (const Value change = json["change"]; change->is_object()) {
        status.change = {change["id"].text_or_empty(), change["pending_s"].count(), parse_ids(change["waits_for"]),
                         change["problem"].text_or_empty()};
    }
    if (const Value transfer = json["transfer"]; transfer->is_object()) {
        status.transfer = {transfer["checkpoint"].count(), transfer["buckets"].count().value_or(0),
                           transfer["of"].count().value_or(0), transfer["records_fetched"].count().value_or(0),
                           transfer["records_local"].count().value_or(0)};
    }
    const Value learner = json["learner"];
    status.learner = {learner["reason"].text_or_empty(), learner["detail"].text_or_empty(), learner["bytes"].count(),
                      learner["bytes_left"].count()};
}

void parse_health(Value json, ReportedStatus& status) {
    for (const Value alarm : json["alarms"].elements(alarms_max)) {
        status.alarms.push_back(alarm->is_string() ? alarm.text_or_empty() : alarm->dump());
    }
    for (const Value reason : json["reasons"].elements(alarms_max)) {
        status.reasons.push_back(
            {reason["name"].text_or_empty(), reason["hinders"].text_or_empty(), reason["text"].text_or_empty()});
    }
    status.fault = json["fault"].text();
    status.refuses_writes = json["takes_writes"].is(false);
    status.uptime_s = json["uptime_s"].count();
    status.db_bytes = json["db_bytes"].count();
    status.db_used_bytes = json["db_used_bytes"].count();
    status.db_quota_bytes = json["db_quota_bytes"].count();
    status.disk_free_bytes = json["disk_free_bytes"].count();
    const Value clock = json["clock"];
    status.clock = {clock["offset_ms"].number(), clock["uncertainty_ms"].number(),
                    clock["verdict"].text() == "scattered"};
}

void parse_shares(Value json, ReportedStatus& status) {
    const auto is_among = [](const auto& words, const std::string& word) { return std::ranges::contains(words, word); };
    for (const Value entry : json["throttled"].elements(throttled_parties_max)) {
        const std::string kind = entry["kind"].text_or_empty(), resource = entry["resource"].text_or_empty();
        const auto name = parse_name(entry["name"]);
        if (name && is_among(throttled_kinds, kind) && is_among(consensus::resource_names, resource)) {
            status.throttled.push_back({kind, *name, resource, entry["sustained"].is(true)});
        }
    }
    for (const Value entry : json["quotas"].elements(kvstore::quotas_listed_max)) {
        const auto organization = parse_name(entry["organization"]), guest = parse_name(entry["guest"]);
        const auto used = entry["used_bytes"].count(), limit = entry["limit_bytes"].count();
        if (organization && !organization->empty() && guest && used && limit && *limit != 0) {
            status.quotas.push_back({*organization, *guest, *used, *limit});
            const auto full_in_s = entry["full_in_s"].count(), rate = entry["bytes_per_hour"].count();
            if (full_in_s && rate && *full_in_s <= kvstore::forecast_horizon_s) {
                status.quotas.back().forecast = {*full_in_s, *rate};
            }
        }
    }
}

void parse_peers(Value json, ReportedStatus& status) {
    status.connections = json["links"].count();
    if (json["works_with"]->is_array()) {
        status.works_with = parse_ids(json["works_with"]);
    }
    status.silent_peers = parse_ids(json["silent_peers"]);
    status.convicted = parse_ids(json["convicted"]);
    status.conviction_proofs = parse_hex_strings(json["conviction_proofs"], limits::replicas_max);
    for (const auto& [id, phi] : json["suspicion"].numbered_fields<std::uint16_t>()) {
        status.suspicion[MemberNumber{id}] = phi.number();
    }
    for (const auto& [id, peer] : json["detector"]["peers"].numbered_fields<std::uint16_t>()) {
        status.peers[MemberNumber{id}] = {peer["round_trip_ms"].number(), peer["on_trial"].is(true),
                                          peer["passed_over"].is(true)};
    }
    status.last_timeout = json["detector"]["last_time_out"].text_or_empty();
}

void parse_versions(Value json, ReportedStatus& status) {
    status.version = json["version"].text();
    status.feature_version = json["execution_rules"].count().value_or(0);
    status.feature_version_in_force = json["execution_rules_in_force"].count();
    status.upgrade_is_pending = json["upgrade"]->is_object();
    status.upgrade_is_held = json["upgrade"]["held"].is(true);
    status.settings = parse_counts(json["settings"]);
    for (const auto& [name, value] : json["timers"].fields()) {
        status.timers[name] = value->is_number() ? value->dump() : value.text_or_empty();
    }
}

void parse_counters(Value json, ReportedStatus& status) {
    status.erased_revision = json["erasure"]["revision"].count().value_or(0);
    status.erased_height = json["erasure"]["height"].count().value_or(0);
    status.state_repairs = json["repairs"]["state"].count().value_or(0);
    status.log_repairs = json["repairs"]["log_records"].count().value_or(0);
    if (json["costs"]->is_object()) {
        status.costs = parse_counts(json["costs"]);
    }
    for (const auto& [name, stage] : json["stages"].fields()) {
        status.stages[name] = {stage["count"].count().value_or(0), stage["microseconds"].count().value_or(0)};
    }
    if (const Value experiment = json["experiment"]; experiment["traffic"]->is_object()) {
        status.experiment = {{}, experiment["cpu_us"].count().value_or(0), experiment["actions"].count()};
        for (const auto& [kind, each] : experiment["traffic"].fields()) {
            status.experiment->traffic[kind] = {each["messages"].count().value_or(0),
                                                each["bytes"].count().value_or(0)};
        }
    }
}

}  // namespace

bool ReportedStatus::has_reason(std::string Reason::* field, std::string_view value) const {
    return std::ranges::any_of(reasons, [&](const Reason& reason) { return reason.*field == value; });
}

ReportedStatus parse_status(const client::ReplicaStatus& response) {
    ReportedStatus status;
    status.id = from_public_id(response.replica);
    const auto document = parse_untrusted_json<nlohmann::json>(response.json);
    status.reachable = response.reachable && document.is_object();
    if (!status.reachable) {
        status.why = response.reachable ? "its status response is not a JSON object" : response.why;
        return status;
    }
    for (const auto parse :
         {parse_consensus, parse_health, parse_shares, parse_peers, parse_versions, parse_counters}) {
        parse(Value(document), status);
    }
    return status;
}

ReportedStatuses parse_statuses(const std::vector<client::ReplicaStatus>& responses) {
    ReportedStatuses statuses;
    std::ranges::transform(responses, std::back_inserter(statuses), parse_status);
    return statuses;
}

}  // namespace loyal::health
