#include "cli/members/change_text.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/policy_text.h"
#include "cli/terminal/replica_numbers.h"
#include "client/membership/change_request.h"
#include "client/membership/change_risks.h"
#include "client/proposals/proposal_records.h"
#include "config/approvers.h"
#include "config/epochs.h"
#include "config/validate.h"
#include "kvstore/operation/former_approvers.h"

namespace loyal::cli {
namespace {

std::string addresses_text(const config::ReplicaEntry& replica) {
    return fmt::format("{}, clients {}, http {}", peer_address_of(replica), replica.client_port, replica.http_port);
}

// Describes how a member changes, or returns an empty string if it does not.
std::string member_difference(const config::Cluster& cluster, const consensus::Member* before,
                              const consensus::Member& after) {
    const config::ReplicaEntry is = config::entry_of(cluster, after);
    const std::string who = fmt::format("{} ({}; key {})", is.stem(), addresses_text(is), key_prefix(after.key));
    if (before == nullptr) {
        return fmt::format("replica {} is added: {}", after.number, who);
    }
    const config::ReplicaEntry was = config::entry_of(cluster, *before);
    if (*before == after) {
        return "";
    }
    if (before->name == after.name && before->address == after.address) {
        return fmt::format("replica {} ({}) gets the key {} instead of {}", after.number, is.stem(),
                           key_prefix(after.key), key_prefix(before->key));
    }
    if (before->name == after.name && before->key == after.key) {
        return fmt::format("replica {} ({}) moves to {} from {}", after.number, is.stem(), addresses_text(is),
                           peer_address_of(was));
    }
    return fmt::format("replica {} becomes {}, replacing {} (key {})", after.number, who, was.stem(),
                       key_prefix(before->key));
}

void add_approver_differences(std::vector<std::string>& lines, const consensus::Configuration& now,
                              const consensus::Configuration& next) {
    for (const consensus::Approver& each : next.approvers) {
        const consensus::Approver* before = now.approver(each.key);
        if (before == nullptr) {
            lines.push_back(fmt::format("{} (key {}) becomes an approver{}", each.name, key_prefix(each.key),
                                        next.policy ? "" : ", and a client with all permissions"));
        } else if (before->name != each.name) {
            lines.push_back(fmt::format("approver {} is renamed to {}", before->name, each.name));
        }
    }
    for (const consensus::Approver& each : now.approvers) {
        if (next.approver(each.key) == nullptr) {
            const bool keeps = kvstore::keeps_permissions(next) && !client::former_approvers({each}, now, next).empty();
            lines.push_back(fmt::format("{} (key {}) is no longer an approver{}", each.name, key_prefix(each.key),
                                        keeps ? ", but keeps its permissions" : ""));
        }
    }
    if (now.approvals_needed() != next.approvals_needed() || now.approvers.size() != next.approvers.size()) {
        lines.push_back(fmt::format("later changes need {} of {} approvals instead of {} of {}",
                                    next.approvals_needed(), next.approvers.size(), now.approvals_needed(),
                                    now.approvers.size()));
    }
}

const consensus::Approver* admin_of(const consensus::Configuration& configuration, const std::string& organization) {
    const consensus::Organization* found = configuration.policy ? configuration.policy->named(organization) : nullptr;
    const auto admin = std::ranges::find_if(
        configuration.approvers, [found](const auto& each) { return found != nullptr && each.name == found->admin; });
    return admin == configuration.approvers.end() ? nullptr : &*admin;
}

// A policy names its admins, so renaming approvers is enough to hand an organization to another key.
void add_admin_key_differences(std::vector<std::string>& lines, const consensus::Configuration& now,
                               const consensus::Configuration& next) {
    for (const consensus::Organization& each : next.policy->organizations) {
        const consensus::Approver *before = admin_of(now, each.name), *after = admin_of(next, each.name);
        if (before != nullptr && after != nullptr && before->key != after->key) {
            lines.push_back(fmt::format("the data and clients of {} come under the control of key {} instead of {}",
                                        each.name, key_prefix(after->key), key_prefix(before->key)));
        }
    }
}

// The last line lists all timers, because the change also pins the timers whose values match the local cluster.toml.
void add_timer_differences(std::vector<std::string>& lines, const config::Cluster& cluster,
                           const consensus::Configuration& now, const consensus::TimerChange& change) {
    const consensus::Timers& in_file = cluster.founded().timers;
    const consensus::Timers before = cluster.membership().agreed_timers(now.epoch).value_or(in_file);
    const consensus::Timers after = change.agreed.value_or(in_file);
    for (const consensus::TimerSetting& setting : consensus::timer_settings) {
        if (setting.get(before) != setting.get(after)) {
            lines.push_back(fmt::format("{} becomes {} instead of {}", setting.name, setting.text(setting.get(after)),
                                        setting.text(setting.get(before))));
        }
    }
    lines.push_back(change.agreed
                        ? "these timers override every copy of cluster.toml: " + consensus::timers_text(after)
                        : "each replica uses the timers in its own cluster.toml, which may differ from this machine's");
}

std::string faulty_replicas_text(const ReplicaNumbers& ids) {
    return fmt::format("replica{} {} {} down or faulty", ids.size() > 1 ? "s" : "", list_of(ids),
                       ids.size() > 1 ? "are" : "is");
}

std::string tolerance_line(consensus::FaultModel model, const consensus::Configuration& now,
                           const consensus::Configuration& next, const health::Faults& faulty) {
    const client::RemainingTolerance after = client::tolerance_after(model, now, next, faulty);
    const int spare = std::max(after.spare, 0),
              before = std::max(client::tolerance_after(model, now, now, faulty).spare, 0);
    return fmt::format("n = {}, tolerates {}{}: {}", next.members.size(), spare,
                       after.faulty.empty() ? ""
                                            : fmt::format(" while {} (f = {})", faulty_replicas_text(after.faulty),
                                                          consensus::Quorum::of(model, next.members.size()).f),
                       next.members.size() == now.members.size() && spare == before
                           ? "as before"
                           : fmt::format("previously n = {}, tolerating {}", now.members.size(), before));
}

}  // namespace

std::string change_id(const consensus::Configuration& configuration) {
    return configuration.id().hex().substr(0, client::short_id_digits);
}

std::string key_prefix(const crypto::PublicKey& key) {
    return to_hex(ByteView(key.bytes).first(8));
}

std::string approver_name(const consensus::Configuration& configuration, const crypto::PublicKey& key) {
    const consensus::Approver* approver = configuration.approver(key);
    return approver != nullptr ? approver->name : "key " + key_prefix(key);
}

std::string approver_names(const consensus::Configuration& configuration) {
    std::set<std::string> names;
    for (const consensus::Approver& approver : configuration.approvers) {
        names.insert(approver.name);
    }
    return fmt::format("{}", fmt::join(names, ", "));
}

Proposer proposer_with(const consensus::Configuration& configuration, const crypto::PublicKey& key) {
    const std::string name = approver_name(configuration, key);
    const consensus::Organization* own = configuration.policy ? configuration.policy->managed_by(name) : nullptr;
    return {name, own != nullptr ? own->name : ""};
}

std::string proposer_line(const consensus::Configuration& configuration, const Proposer& proposer) {
    if (proposer.name.empty()) {
        return "";
    }
    const std::string organization = proposer.organization.empty() ? "manages no organization" : proposer.organization;
    return fmt::format("proposed by {}{}\n", proposer.name, configuration.policy ? " (" + organization + ")" : "");
}

Json proposer_json(const Proposer& proposer) {
    return {{"proposer", proposer.name.empty() ? Json() : Json(proposer.name)},
            {"proposer_organization", proposer.organization.empty() ? Json() : Json(proposer.organization)}};
}

std::string settings_text(const consensus::Configuration& configuration) {
    std::string text;
    for (const client::AgreedSetting& setting : client::agreed_settings) {
        text += fmt::format("{}{} = {}", text.empty() ? "" : ", ", setting.name, configuration.*setting.value);
    }
    return text;
}

std::vector<std::string> differences(const config::Cluster& cluster, const consensus::Configuration& now,
                                     const consensus::Configuration& next, const health::Faults& faulty,
                                     Audience audience) {
    std::vector<std::string> lines;
    for (const consensus::Member& member : next.members) {
        if (std::string line = member_difference(cluster, now.member(member.number), member); !line.empty()) {
            lines.push_back(std::move(line));
        }
    }
    for (const consensus::Member& member : now.members) {
        if (next.member(member.number) == nullptr) {
            lines.push_back(
                fmt::format("replica {} ({}) is removed", member.number, config::entry_of(cluster, member).stem()));
        }
    }
    for (const client::AgreedSetting& setting : client::agreed_settings) {
        if (now.*setting.value != next.*setting.value) {
            lines.push_back(
                fmt::format("{} becomes {} instead of {}", setting.name, next.*setting.value, now.*setting.value));
        }
    }
    if (next.timers) {
        add_timer_differences(lines, cluster, now, *next.timers);
    }
    if (next.starts_tree) {
        lines.emplace_back("the state is converted to format 3, which cannot be undone");
    }
    add_approver_differences(lines, now, next);
    if (next.policy) {
        lines.append_range(policy_differences(now.policy, *next.policy));
        add_admin_key_differences(lines, now, next);
        lines.append_range(action_lines(next.actions, *next.policy, audience));
    }
    if (next.actions != consensus::Actions() && next.members == now.members) {
        return lines;  // An operation from `loyal propose` does not affect fault tolerance.
    }
    lines.push_back(tolerance_line(cluster.fault_model, now, next, faulty));
    return lines;
}

std::vector<std::string> warnings_of_change(consensus::FaultModel model, const consensus::Configuration& now,
                                            const consensus::Configuration& next, const health::Faults& faulty) {
    std::vector<std::string> warnings;
    if (now.members.size() != next.members.size()) {
        warnings = config::warnings_about(model, next.members.size());
    }
    if (const client::RemainingTolerance after = client::tolerance_after(model, now, next, faulty);
        !after.faulty.empty() && after.spare <= 0 && next.members != now.members) {
        warnings.push_back(
            fmt::format("{}, so the new configuration {}; repair, replace or remove faulty replicas first",
                        faulty_replicas_text(after.faulty),
                        after.spare < 0 ? "already has more faults than it tolerates" : "tolerates no further fault"));
    }
    // Do not warn about the single admin key that `cluster init` creates.
    if (next.approvals_needed() == next.approvers.size() && (next.approvers.size() > 1 || now.approvers.size() > 1)) {
        warnings.emplace_back(
            "later changes need every approver; if one approver's key is lost, the membership can never be changed "
            "again");
    }
    return warnings;
}

Json configuration_json(const config::Cluster& cluster, const consensus::Configuration& configuration) {
    const auto quorum = consensus::Quorum::of(cluster.fault_model, configuration.members.size());
    Json members = Json::array(), settings = Json::object(), approvers = Json::array();
    const auto approvers_of_members = config::approvers_of_members(cluster.membership(), configuration);
    for (const consensus::Member& member : configuration.members) {
        const auto own = approvers_of_members.find(member.id());
        const config::ReplicaEntry entry = config::entry_of(cluster, member);
        members.push_back({{"id", entry.id},
                           {"name", entry.stem()},
                           {"advertise", entry.advertise},
                           {"peer_port", entry.peer_port},
                           {"client_port", entry.client_port},
                           {"http_port", entry.http_port},
                           {"public_key", to_hex(member.key.bytes)},
                           {"approver", own != approvers_of_members.end() ? Json(own->second.name) : Json()}});
    }
    for (const client::AgreedSetting& setting : client::agreed_settings) {
        settings[setting.name] = configuration.*setting.value;
    }
    settings[client::state_format_setting] = static_cast<unsigned>(client::state_format_under(cluster, configuration));
    for (const consensus::Approver& approver : configuration.approvers) {
        approvers.push_back({{"name", approver.name}, {"public_key", to_hex(approver.key.bytes)}});
    }
    const std::optional<consensus::Timers> agreed =
        configuration.timers ? configuration.timers->agreed : cluster.membership().agreed_timers(configuration.epoch);
    return {{"epoch", configuration.epoch.value},
            {"n", quorum.n},
            {"f", quorum.f},
            {"quorum", quorum.q},
            {"members", members},
            {"settings", settings},
            {"timers", consensus::timers_as<Json>(agreed.value_or(cluster.founded().timers))},
            {"timers_agreed", agreed.has_value()},
            {"approvals", configuration.approvals_needed()},
            {"approvers", approvers},
            {"governance", policy_json(configuration.policy)}};
}

}  // namespace loyal::cli
