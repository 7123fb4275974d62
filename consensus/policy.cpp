#include "consensus/policy.h"

#include <algorithm>
#include <set>

#include "consensus/validation.h"

namespace loyal::consensus {
namespace {

template <class Matches>
const Organization* organization_where(const Policy& policy, const Matches& matches) {
    const auto found = std::ranges::find_if(policy.organizations, matches);
    return found == policy.organizations.end() ? nullptr : &*found;
}

Result<void> check_organization(const Organization& organization) {
    TRY(demand(!organization.name.empty(), "an organization has no name"));
    TRY(check_name_in_configuration("an organization", organization.name));
    const std::string who = "organization " + organization.name;
    TRY(check_name_in_configuration("the admin of " + who, organization.admin));
    TRY(demand_within("the quota of " + who, organization.quota_bytes, 0, quota_bytes_max));
    TRY(demand_within("the number of prefixes of " + who, organization.prefixes.size(), 1,
                      prefixes_per_organization_max));
    for (const std::string& prefix : organization.prefixes) {
        TRY(demand_within("the length of a prefix of " + who, prefix.size(), 1, owned_prefix_bytes_max));
        TRY(demand(is_plain(prefix, "/._-:@+"),
                   "a prefix of " + who + " has an invalid character; use only letters, digits and / . _ - : @ +"));
    }
    return demand(std::ranges::is_sorted(organization.prefixes),
                  "the prefixes of " + who + " are out of order; sort them");
}

// In sorted order, a prefix that overlaps any other also overlaps its successor.
Result<void> check_prefixes_are_disjoint(const Policy& policy) {
    std::vector<std::pair<std::string, std::string>> owned;
    for (const Organization& organization : policy.organizations) {
        for (const std::string& prefix : organization.prefixes) {
            owned.emplace_back(prefix, organization.name);
        }
    }
    std::ranges::sort(owned);
    for (std::size_t i = 1; i < owned.size(); ++i) {
        if (owned[i].first.starts_with(owned[i - 1].first)) {
            return fail(Errc::invalid_argument, "the prefix " + owned[i].first + " of " + owned[i].second +
                                                    " overlaps the prefix " + owned[i - 1].first + " of " +
                                                    owned[i - 1].second + "; every key must have only one owner");
        }
    }
    return {};
}

Result<void> check_client_action(const ClientAction& action) {
    using Kind = ClientAction::Kind;
    TRY(demand(!action.client.empty(), "the client's name is empty"));
    TRY(check_name_in_configuration("the client", action.client));
    TRY(check_name_in_configuration("the client's organization", action.organization));
    TRY(demand_length("the prefix", action.prefix, action_prefix_bytes_max));
    const bool changes_rights = action.kind == Kind::grant || action.kind == Kind::revoke;
    return demand(action.kind <= Kind::revoke &&
                      (action.kind == Kind::add ? action.organization.empty() : action.key == crypto::PublicKey()) &&
                      (changes_rights ? action.rights != 0 : action.rights == 0 && action.prefix.empty()),
                  "the action on client " + action.client + " is malformed");
}

}  // namespace

const Organization* Policy::named(std::string_view name) const {
    return organization_where(*this, [name](const Organization& each) { return each.name == name; });
}

const Organization* Policy::managed_by(std::string_view approver) const {
    return organization_where(
        *this, [approver](const Organization& each) { return !each.admin.empty() && each.admin == approver; });
}

const Organization* Policy::owner_of(ByteView key) const {
    return organization_where(*this, [key](const Organization& each) {
        return std::ranges::any_of(each.prefixes,
                                   [key](const std::string& prefix) { return text_of(key).starts_with(prefix); });
    });
}

Result<void> check_policy(const Policy& policy, std::vector<std::string> approvers) {
    TRY(demand_within("the retention in milliseconds", policy.retention_ms, retention_ms_min, retention_ms_max));
    TRY(demand_within("the number of organizations", policy.organizations.size(), 1, organizations_max));
    std::ranges::sort(approvers);
    TRY(demand(std::ranges::adjacent_find(approvers) == approvers.end(),
               "two approvers have the same name; in a governed cluster their names must differ"));
    std::set<std::string> admins;
    const Organization* previous = nullptr;
    for (const Organization& each : policy.organizations) {
        TRY(check_organization(each));
        TRY(demand(previous == nullptr || previous->name < each.name,
                   "organization " + each.name + " is repeated or out of order; sort the organizations by name"));
        previous = &each;
        if (!each.admin.empty()) {
            TRY(demand(std::ranges::binary_search(approvers, each.admin),
                       each.admin + ", the admin of organization " + each.name +
                           ", is not an approver; choose an approver as its admin, or remove the organization"));
            TRY(demand(admins.insert(each.admin).second,
                       each.admin + " is the admin of two organizations; give each organization its own admin"));
        }
    }
    return check_prefixes_are_disjoint(policy);
}

Result<void> check_actions(const Actions& actions) {
    TRY(demand_within("the number of actions on clients", actions.clients.size(), 0, client_actions_max));
    for (const ClientAction& action : actions.clients) {
        TRY(check_client_action(action));
    }
    return demand(!actions.erase || actions.compact_revision != 0, "an erasure needs a revision to compact");
}

}  // namespace loyal::consensus
