#include "kvstore/operation/governed_clients.h"

#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"

namespace loyal::kvstore {
namespace {

using consensus::ClientAction;
using consensus::Organization;
using consensus::Policy;

std::string_view owner_name(const Policy& policy, ByteView prefix) {
    const Organization* owner = policy.owner_of(prefix);
    return owner != nullptr ? std::string_view(owner->name) : std::string_view();
}

// A client without an organization keeps its access to data, but cannot pass it on.
ClientRecord unaffiliated(ClientRecord client) {
    for (Grant& grant : client.grants) {
        grant.rights &= static_cast<std::uint8_t>(~right_admin);
        grant.suspended &= static_cast<std::uint8_t>(~right_admin);
    }
    std::erase_if(client.grants, [](const Grant& grant) { return (grant.rights | grant.suspended) == 0; });
    client.affiliation.emplace();
    return client;
}

ClientRecord affiliated(ClientRecord client, const Organization* organization) {
    if (organization == nullptr || organization->admin.empty()) {
        return unaffiliated(std::move(client));
    }
    client.affiliation = Affiliation{organization->name};
    return client;
}

// When a cluster becomes governed, a client keeps its permissions only if they all lie within one organization.
ClientRecord newly_governed(ClientRecord client, const Policy& policy) {
    const Organization* owner = client.grants.empty() ? nullptr : policy.owner_of(client.grants.front().prefix);
    const auto is_inside = [&](const Grant& grant) { return policy.owner_of(grant.prefix) == owner; };
    if (owner == nullptr || !std::ranges::all_of(client.grants, is_inside)) {
        client.grants.clear();
        owner = nullptr;
    }
    return affiliated(std::move(client), owner);
}

// Returns nullopt if the client is removed, because its organization has left or has replaced it as its admin. With
// `has_sponsors`, an organization sponsors a replaced admin that stays an approver, and its clients if it loses its
// admin.
std::optional<ClientRecord> carried_over(ClientRecord client, const Policy& before,
                                         const consensus::Configuration& next, bool has_sponsors) {
    const Policy& policy = *next.policy;
    const consensus::Approver* approver = next.approver(client.key);
    const Affiliation was = client.affiliation.value_or(Affiliation());
    const Organization* own = policy.named(was.organization);
    const bool has_left = own == nullptr && !was.organization.empty();
    const bool stays_admin = own != nullptr && approver != nullptr && own->admin == approver->name;
    const bool has_lost_sponsor = !was.sponsor.empty() && policy.named(was.sponsor) == nullptr;
    if (has_left || has_lost_sponsor || (was.manages && !stays_admin)) {
        client.grants.clear();
        client = unaffiliated(std::move(client));
        client.affiliation->sponsor = has_sponsors && own != nullptr ? was.organization : "";
        return approver != nullptr ? std::optional(std::move(client)) : std::nullopt;
    }
    std::erase_if(client.grants, [&](const Grant& grant) {
        return owner_name(before, grant.prefix) != owner_name(policy, grant.prefix);
    });
    client = affiliated(std::move(client), own);
    if (has_sponsors && own != nullptr && own->admin.empty()) {
        client.affiliation->sponsor = was.organization;
    } else {
        client.affiliation->sponsor = approver == nullptr || was.approves ? was.sponsor : "";
    }
    return client;
}

// Gives an organization's admin all permissions on its prefixes. Other grants are kept as far as they fit.
void grant_own_prefixes(ClientRecord& admin, const Organization& own, const Policy& policy) {
    const std::vector<Grant> before = std::exchange(admin.grants, {});
    for (const std::string& prefix : own.prefixes) {
        add_rights(admin, bytes_of(prefix), rights_all);
    }
    for (const Grant& grant : before) {
        if (policy.owner_of(grant.prefix) != &own && admin.grants.size() < limits::grants_per_client_max) {
            add_rights(admin, grant.prefix, static_cast<std::uint8_t>(grant.rights | grant.suspended));
            (void)set_suspended(admin, grant.prefix, grant.suspended, true);
        }
    }
}

// Another organization may have registered the admin's public key, so such a record is replaced.
void appoint(ClientDirectory& clients, const consensus::Approver& approver, const Policy& policy) {
    const consensus::ClientId id = consensus::client_id_of(approver.key);
    const Organization* managed = policy.managed_by(approver.name);
    const ClientRecord* known = clients.find(id);
    if (known != nullptr && managed != nullptr && !known->affiliation->organization.empty() &&
        known->affiliation->organization != managed->name) {
        clients.remove(id);
        known = nullptr;
    }
    ClientRecord client =
        known != nullptr ? *known : ClientRecord{clients.free_name(approver.name), approver.key, {}, Affiliation()};
    client.affiliation->approves = true;
    if (managed != nullptr) {
        client.affiliation->organization = managed->name;
        client.affiliation->manages = true;
        client.affiliation->sponsor.clear();
        grant_own_prefixes(client, *managed, policy);
    }
    clients.put(id, std::move(client));
}

// Removes the clients that have registered the name of a new approver.
void free_name_of(ClientDirectory& clients, const consensus::Approver& approver, const consensus::Configuration& next) {
    for (const consensus::ClientId& id : clients.all_named(approver.name)) {
        if (next.approver(clients.find(id)->key) == nullptr) {
            clients.remove(id);
        }
    }
}

// Returns the clients that have the name or the key of an action.
std::vector<consensus::ClientId> clients_matching(const ClientDirectory& clients, const ClientAction& action) {
    std::vector<consensus::ClientId> ids = clients.all_named(action.client);
    const consensus::ClientId id = consensus::client_id_of(action.key);
    if (action.kind == ClientAction::Kind::add && clients.find(id) != nullptr) {
        ids.push_back(id);
    }
    return ids;
}

// The name and the key were free when the change was proposed. A client that has taken either since then is removed, or
// one organization could block the action.
bool add_approved_client(ClientDirectory& clients, const ClientAction& action, const std::string& sponsor) {
    const std::vector<consensus::ClientId> taken = clients_matching(clients, action);
    const auto approves = [&](const consensus::ClientId& id) { return clients.find(id)->affiliation->approves; };
    if (std::ranges::any_of(taken, approves) || clients.all().size() >= limits::known_clients_max) {
        return false;
    }
    for (const consensus::ClientId& id : taken) {
        clients.remove(id);
    }
    clients.put(consensus::client_id_of(action.key), {action.client, action.key, {}, Affiliation{.sponsor = sponsor}});
    return true;
}

// Returns false, and changes nothing, if the action does not apply.
bool apply_action(ClientDirectory& clients, const ClientAction& action, const Policy& policy,
                  const std::string& sponsor) {
    if (action.kind == ClientAction::Kind::add) {
        return (sponsor.empty() || policy.named(sponsor) != nullptr) && add_approved_client(clients, action, sponsor);
    }
    const std::vector<consensus::ClientId> named = clients.all_named(action.client);
    const auto id = std::ranges::find_if(named, [&](const consensus::ClientId& each) {
        return clients.find(each)->affiliation->organization == action.organization;
    });
    if (id == named.end()) {
        return false;
    }
    ClientRecord client = *clients.find(*id);
    const Bytes prefix = bytes_of(action.prefix);
    if (action.kind == ClientAction::Kind::remove) {
        if (!client.affiliation->approves) {
            clients.remove(*id);
        }
        return !client.affiliation->approves;
    }
    if (action.kind == ClientAction::Kind::grant) {
        add_rights(client, prefix, action.rights);
    } else if (is_irrevocable(client, prefix, policy) || !take_rights(client, prefix, action.rights)) {
        return false;
    }
    if (client.grants.size() > limits::grants_per_client_max) {
        return false;
    }
    clients.put(*id, std::move(client));
    return true;
}

ClientDirectory clients_affected(const ClientDirectory& clients, const std::vector<ClientAction>& actions) {
    ClientDirectory affected;
    for (const ClientAction& action : actions) {
        for (const consensus::ClientId& id : clients_matching(clients, action)) {
            affected.put(id, *clients.find(id));
        }
    }
    return affected;
}

}  // namespace

ClientDirectory founding_clients(const ClientDirectory& listed, const consensus::Configuration& founders) {
    ClientDirectory clients;
    for (const auto& [id, client] : listed.all()) {
        clients.put(id, unaffiliated(client));
    }
    for (const consensus::Approver& approver : founders.approvers) {
        appoint(clients, approver, *founders.policy);
    }
    return clients;
}

ClientDirectory clients_after_change(const ClientDirectory& clients, const consensus::Configuration& now,
                                     const consensus::Configuration& next, const std::optional<std::string>& sponsor) {
    ClientDirectory after;
    for (const auto& [id, client] : clients.all()) {
        if (!now.policy) {
            after.put(id, newly_governed(client, *next.policy));
        } else if (auto kept = carried_over(client, *now.policy, next, sponsor.has_value())) {
            after.put(id, std::move(*kept));
        }
    }
    for (const consensus::Approver& approver : next.approvers) {
        if (sponsor && now.policy && now.approver(approver.key) == nullptr) {
            free_name_of(after, approver, next);
        }
        appoint(after, approver, *next.policy);
    }
    for (const ClientAction& action : next.actions.clients) {
        (void)apply_action(after, action, *next.policy, sponsor.value_or(""));
    }
    return after;
}

std::map<consensus::ClientId, std::optional<ClientRecord>> changes_by(const ClientDirectory& clients,
                                                                      const std::vector<ClientAction>& actions,
                                                                      const Policy& policy,
                                                                      const std::string& sponsor) {
    const ClientDirectory before = clients_affected(clients, actions);
    ClientDirectory after = before;
    const std::size_t others = clients.all().size() - before.all().size();
    for (const ClientAction& action : actions) {
        if (action.kind != ClientAction::Kind::add || others + after.all().size() < limits::known_clients_max) {
            (void)apply_action(after, action, policy, sponsor);
        }
    }
    std::map<consensus::ClientId, std::optional<ClientRecord>> changes;
    for (const auto& [id, client] : before.all()) {
        if (after.find(id) == nullptr) {
            changes.emplace(id, std::nullopt);
        }
    }
    for (const auto& [id, client] : after.all()) {
        if (const ClientRecord* old = before.find(id); old == nullptr || *old != client) {
            changes.emplace(id, client);
        }
    }
    return changes;
}

std::string sponsor_for(const ClientDirectory& clients, const consensus::ClientId& proposer) {
    const ClientRecord* client = clients.find(proposer);
    const Affiliation own = client != nullptr ? client->affiliation.value_or(Affiliation()) : Affiliation();
    return own.organization.empty() ? own.sponsor : own.organization;
}

// The longest matching name decides, because one organization's name can start with another's.
bool is_foreign_name(const std::string& name, const std::string& organization, const Policy& policy) {
    const Organization* owner = nullptr;
    for (const Organization& each : policy.organizations) {  // A name sorts before those that start with it.
        owner = !each.admin.empty() && name.starts_with(each.name + "-") ? &each : owner;
    }
    return owner != nullptr && owner->name != organization;
}

bool has_valid_rights(const ClientAction& action) {
    return action.rights == 0 || (are_valid_rights(action.rights, view_of(action.prefix)) &&
                                  (action.kind != ClientAction::Kind::grant || (action.rights & right_admin) == 0));
}

bool actions_apply(const ClientDirectory& clients, const std::vector<ClientAction>& actions, const Policy& policy) {
    ClientDirectory affected = clients_affected(clients, actions);
    return std::ranges::all_of(actions, [&](const ClientAction& action) {
        const bool is_taken = action.kind == ClientAction::Kind::add && !clients_matching(affected, action).empty();
        return !is_taken && apply_action(affected, action, policy, "");
    });
}

bool is_irrevocable(const ClientRecord& client, ByteView prefix, const Policy& policy) {
    return client.affiliation && client.affiliation->manages &&
           owner_name(policy, prefix) == client.affiliation->organization;
}

}  // namespace loyal::kvstore
