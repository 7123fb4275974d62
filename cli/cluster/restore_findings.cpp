#include "cli/cluster/restore_findings.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "cli/cluster/assemble_command.h"
#include "cli/cluster/policy_text.h"
#include "client/backup/reproduction.h"
#include "config/settings.h"
#include "consensus/membership.h"

namespace loyal::cli {
namespace {

Json restored_settings_of(const config::Cluster& cluster) {
    const consensus::Membership membership = cluster.membership();
    const consensus::Configuration& configuration = membership.configuration();
    std::multiset<std::string> replicas, approvers, faults;
    std::set<std::string> listen, http_listen;
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        replicas.insert(replica.stem());
        listen.insert(replica.listen);
        http_listen.insert(replica.http_listen.empty() ? replica.listen : replica.http_listen);
        if (!replica.fault.empty()) {
            faults.insert(replica.stem() + ": " + replica.fault);
        }
    }
    for (const consensus::Approver& approver : configuration.approvers) {
        approvers.insert(approver.name);
    }
    // The order of the fields is that in which differences are printed.
    Json settings{{"replicas", replicas},
                  {"approvers", approvers},
                  {"approvals", configuration.approvals_needed()},
                  {"governed", configuration.policy.has_value()},
                  {"fault_model", config::name_of(cluster.fault_model)},
                  {"crash_mode", cluster.crash_mode == config::CrashMode::stop ? "stop" : "recovery"},
                  {"experiments", cluster.experiments},
                  {"faults", faults},
                  {"listen", listen},
                  {"http_listen", http_listen},
                  {"state_format", static_cast<unsigned>(membership.state_formats().newest())},
                  {"window", cluster.window},
                  {"checkpoint_interval", cluster.checkpoint_interval},
                  {"history_revisions", cluster.history_revisions}};
    for (const config::Setting& setting : config::cluster_settings) {
        if (setting.limit != nullptr) {
            settings[std::string(setting.name)] = cluster.*setting.limit;
        }
    }
    settings.update(consensus::timers_as<Json>(cluster.timers));
    return settings;
}

// Escapes everything but printable ASCII, because the restorer chose the strings.
std::string restored_setting_text(const Json& value) {
    return value.dump(-1, ' ', true, Json::error_handler_t::replace);
}

// Collects the differences from the old cluster, except for the new keys and addresses that every member gets.
class RestoreChanges {
 public:
    RestoreChanges(const config::Cluster& made, const backup::RestoreParameters& parameters,
                   const RestoreFindings& findings)
        : made_(made), parameters_(parameters), findings_(findings) {}

    std::vector<RestoreCaveat> list() {
        if (const consensus::Height last = parameters_.last_block.height; findings_.own_committed > last) {
            changes_.push_back(
                {"blocks_lost", fmt::format("the restore DISCARDS blocks {} to {}, which your own replica committed",
                                            last.value + 1, findings_.own_committed.value)});
        }
        if (age_ms(consensus::Hlc(parameters_.time_ms + backup::restorer_clock_error_ms, 0)) > 0) {
            changes_.push_back({"time",
                                "the restore is dated more than a day ago; if it was backdated, the new cluster may "
                                "reuse revisions and fencing tokens"});
        }
        if (parameters_.above_revision != 0) {
            changes_.push_back({"above_revision", fmt::format("the restorer chose to start above revision {}",
                                                              parameters_.above_revision)});
        }
        if (findings_.old) {
            compare_settings(*findings_.old);
        }
        for (const config::ClientEntry& client : made_.founded().clients) {
            compare_client(client);
        }
        if (const auto epoch = made_.membership().epoch().value; epoch > 0) {
            changes_.push_back({"epoch", fmt::format("the new cluster has run already, and is in epoch {}", epoch)});
        }
        return std::move(changes_);
    }

 private:
    void compare_settings(const config::Cluster& old) {
        const Json before = restored_settings_of(old), after = restored_settings_of(made_);
        for (const auto& [name, value] : after.items()) {
            if (value != before[name]) {
                changes_.push_back({"setting",
                                    fmt::format("{} was {}, and is now {}", name, restored_setting_text(before[name]),
                                                restored_setting_text(value)),
                                    name});
            }
        }
        if (const std::optional<consensus::Policy> policy = made_.membership().configuration().policy) {
            for (const std::string& line : policy_differences(old.membership().configuration().policy, *policy)) {
                changes_.push_back({"policy", line});
            }
        }
        if (!parameters_.keeps_clients) {
            changes_.push_back({"clients_dropped", "the old clients and their permissions are not kept"});
        } else if (!parameters_.drops_approvers && !parameters_.member_admins.empty()) {
            const consensus::Membership membership = old.membership();
            const consensus::Configuration& former = membership.configuration();
            for (const consensus::Approver& each : former.approvers) {
                // An organization's admin is removed as soon as it no longer approves.
                const bool manages = former.policy && former.policy->managed_by(each.name) != nullptr;
                if (!manages && !std::ranges::contains(parameters_.member_admins, each.name)) {
                    changes_.push_back({"approver_kept",
                                        fmt::format("the former approver {} may keep its permissions", each.name),
                                        each.name});
                }
            }
        }
    }

    void compare_client(const config::ClientEntry& client) {
        const auto old = findings_.old_clients.find(config::client_id_of(client.public_key));
        const bool is_known = old != findings_.old_clients.end();
        const bool is_admin = std::ranges::contains(parameters_.member_admins, client.name);
        if (is_known && old->second.name != client.name) {
            changes_.push_back(
                {"client_renamed",
                 fmt::format("the client {} has the key of the old client {}", client.name, old->second.name),
                 client.name});
        }
        if (!is_admin && (!is_known || std::ranges::contains(parameters_.added_clients, client.name))) {
            changes_.push_back(
                {"client_added",
                 fmt::format("the restorer added the client {} ({}), with the key {}", client.name,
                             fmt::join(config::names_of_rights(client.rights), ","), to_hex(client.public_key.bytes)),
                 client.name});
        }
    }

    const config::Cluster& made_;
    const backup::RestoreParameters& parameters_;
    const RestoreFindings& findings_;
    std::vector<RestoreCaveat> changes_;
};

std::string restored_state_text(const config::Cluster& made, const backup::RestoreParameters& parameters,
                                const RestoreFindings& findings) {
    std::string text = fmt::format("source: {} keys at revision {}, from ", findings.keys, findings.revision);
    if (findings.old) {
        text += fmt::format("{} of cluster {}, after block {} at {}\n",
                            parameters.source == backup::RestoreSource::data ? "data directories" : "a backup",
                            findings.old->cluster_id.short_hex(), parameters.last_block.height.value,
                            rfc3339(findings.time.wall_ms()));
    } else {
        text += "an etcd snapshot\n";
    }
    text += fmt::format("restored at {} by the restorer's clock, so revisions and fencing tokens skip {}\n",
                        rfc3339(parameters.time_ms), findings.skipped);
    if (parameters.keeps_clients) {
        text += "the old clients keep their keys and permissions, unless the members' new admins replace them\n";
    }
    if (parameters.lease_owner) {
        const auto owner = std::ranges::find(made.clients, *parameters.lease_owner, &config::ClientEntry::public_key);
        text +=
            fmt::format("the leases belong to the client with the key {} ({})\n", to_hex(parameters.lease_owner->bytes),
                        owner != made.clients.end() ? owner->name : "not in cluster.toml");
    }
    return text;
}

}  // namespace

std::vector<RestoreCaveat> restore_changes(const config::Cluster& made, const backup::RestoreParameters& parameters,
                                           const RestoreFindings& findings) {
    return RestoreChanges(made, parameters, findings).list();
}

void print_restore_findings(const Globals& globals, const config::Cluster& made,
                            const backup::RestoreParameters& parameters, const RestoreFindings& findings,
                            const std::vector<RestoreCaveat>& changes, const std::string& data) {
    const Json settings = restored_settings_of(made);
    Json document{{"genesis_state", made.genesis_state.hex()},
                  {"parameters", Json::parse(backup::render_restore_parameters(parameters))},
                  {"keys", findings.keys},
                  {"revision", findings.revision},
                  {"time", findings.old ? json_of(findings.time) : Json()},
                  {"skipped", findings.skipped},
                  {"settings", settings},
                  {"data", data.empty() ? Json() : Json(data)}};
    std::string text = "\n" + restored_state_text(made, parameters, findings);
    text += fmt::format("{} input leads to the root hash {}\n",
                        findings.is_verified ? "reproduced: your" : "UNVERIFIED", made.genesis_state.hex());
    const auto add = [&](const char* field, const char* label, const std::vector<RestoreCaveat>& caveats) {
        document[field] = Json::array();
        for (const RestoreCaveat& caveat : caveats) {
            document[field].push_back(Json{{"code", caveat.code}, {"text", caveat.text}});
            text += fmt::format("{}: {}\n", label, caveat.text);
        }
    };
    add("changed", "CHANGED", changes);
    add("unproven", "NOT PROVEN", findings.unproven);
    text += data.empty() ? "" : "created the data directory " + data + "\n";
    text += fmt::format("start your replica only if {}every member's check shows the same cluster ID",
                        changes.empty() ? "" : "you agreed to each change, and ");
    if (globals.format != OutputFormat::json) {
        for (const auto& [name, value] : settings.items()) {
            print(fmt::format("{} = {}\n", name, restored_setting_text(value)));
        }
        print("\n");
    }
    print_cluster_summary(globals, made, document, text);
}

}  // namespace loyal::cli
