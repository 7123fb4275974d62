#include "cli/cluster/policy_text.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "config/cluster.h"
#include "config/policy_settings.h"

namespace loyal::cli {
namespace {

using consensus::Organization;

std::string retention_text(const consensus::Policy& policy) {
    return config::exact_duration_text(policy.retention_ms);
}

std::string prefixes_text(const Organization& organization) {
    return fmt::format("{}", fmt::join(organization.prefixes, ","));
}

std::string admin_text(const Organization& organization) {
    return organization.admin.empty() ? "(none)" : organization.admin;
}

void add_organization_differences(std::vector<std::string>& lines, const Organization* before,
                                  const Organization& after) {
    if (before == nullptr) {
        lines.push_back(
            fmt::format("organization {} is added: it owns {} and any data there, with quota {} and admin {}",
                        after.name, prefixes_text(after), config::quota_text(after.quota_bytes), admin_text(after)));
        return;
    }
    if (before->prefixes != after.prefixes) {
        lines.push_back(fmt::format("{} owns {} instead of {}; permissions on keys that change their owner are revoked",
                                    after.name, prefixes_text(after), prefixes_text(*before)));
    }
    if (before->quota_bytes != after.quota_bytes) {
        lines.push_back(fmt::format("the quota of {} becomes {} instead of {}", after.name,
                                    config::quota_text(after.quota_bytes), config::quota_text(before->quota_bytes)));
    }
    if (before->admin != after.admin) {
        lines.push_back(fmt::format("the admin of {} becomes {} instead of {}", after.name, admin_text(after),
                                    admin_text(*before)));
    }
}

// Returns a marker for a grant of a role, on all keys, or on a whole prefix of an organization.
std::string breadth_marker(const consensus::ClientAction& grant, const consensus::Policy& policy) {
    if (grant.prefix.empty()) {
        const bool has_data_rights = (grant.rights & ~(config::right_auditor | config::right_backup)) != 0;
        return has_data_rights ? "BROAD GRANT (all keys): " : "BROAD GRANT (a role): ";
    }
    std::vector<std::string> owners;
    for (const Organization& each : policy.organizations) {
        if (std::ranges::any_of(each.prefixes, [&](const std::string& own) { return own.starts_with(grant.prefix); })) {
            owners.push_back(each.name);
        }
    }
    return owners.empty() ? "" : fmt::format("BROAD GRANT (a whole prefix of {}): ", fmt::join(owners, ", "));
}

std::string action_line(const consensus::ClientAction& action, Audience audience) {
    using Kind = consensus::ClientAction::Kind;
    const std::string client = fmt::format("client {} ({})", action.client,
                                           action.organization.empty() ? "no organization" : action.organization);
    if (action.kind == Kind::add) {
        return fmt::format("{} is added with the key {}", client, to_hex(action.key.bytes));
    }
    if (action.kind == Kind::remove) {
        return client + " is removed";
    }
    const std::vector<std::string> rights = config::names_of_rights(action.rights);
    const bool reads_all = action.kind == Kind::grant && (action.rights & config::right_backup) != 0;
    return fmt::format(
        "{} {} {} on {}{}", client, action.kind == Kind::grant ? "is granted" : "loses", fmt::join(rights, ","),
        action.prefix.empty() ? "all keys" : "keys that begin with " + key_for(audience, view_of(action.prefix)),
        reads_all ? "; a backup holds the data of every organization" : "");
}

}  // namespace

std::string policy_text(const consensus::Policy& policy) {
    std::vector<std::vector<std::string>> rows{{"ORGANIZATION", "ADMIN", "PREFIXES", "QUOTA"}};
    for (const Organization& each : policy.organizations) {
        rows.push_back({each.name, admin_text(each), prefixes_text(each), config::quota_text(each.quota_bytes)});
    }
    return fmt::format("governed: each organization controls only its own prefixes; history is kept for {}\n{}",
                       retention_text(policy), table(rows, SIZE_MAX));
}

Json policy_json(const std::optional<consensus::Policy>& policy) {
    if (!policy) {
        return nullptr;
    }
    Json organizations = Json::array();
    for (const Organization& each : policy->organizations) {
        organizations.push_back({{"name", each.name},
                                 {"admin", each.admin.empty() ? Json() : Json(each.admin)},
                                 {"prefixes", each.prefixes},
                                 {"quota_bytes", each.quota_bytes}});
    }
    return {{"retention_ms", policy->retention_ms}, {"organizations", organizations}};
}

std::vector<std::string> policy_differences(const std::optional<consensus::Policy>& now,
                                            const consensus::Policy& next) {
    std::vector<std::string> lines;
    if (!now) {
        lines = {"the cluster becomes governed, which cannot be undone; history is kept for " + retention_text(next),
                 "a client whose permissions all lie within one organization's prefixes joins that organization; every "
                 "other client loses all its permissions"};
    } else if (now->retention_ms != next.retention_ms) {
        lines.push_back(fmt::format("retention becomes {} instead of {}", retention_text(next), retention_text(*now)));
    }
    const consensus::Policy before = now.value_or(consensus::Policy());
    for (const Organization& each : next.organizations) {
        add_organization_differences(lines, before.named(each.name), each);
    }
    for (const Organization& each : before.organizations) {
        if (next.named(each.name) == nullptr) {
            lines.push_back(fmt::format("organization {} is removed with all its clients; its data below {} is kept",
                                        each.name, prefixes_text(each)));
        }
    }
    return lines;
}

std::vector<std::string> action_lines(const consensus::Actions& actions, const consensus::Policy& policy,
                                      Audience audience) {
    std::vector<std::string> lines;
    for (const consensus::ClientAction& action : actions.clients) {
        const bool grants = action.kind == consensus::ClientAction::Kind::grant;
        lines.push_back((grants ? breadth_marker(action, policy) : "") + action_line(action, audience));
    }
    if (actions.compact_revision != 0) {
        lines.push_back(fmt::format("the history of every organization before revision {} is discarded{}",
                                    actions.compact_revision,
                                    actions.erase ? ", and erased from the replicas' files" : ""));
    }
    return lines;
}

}  // namespace loyal::cli
