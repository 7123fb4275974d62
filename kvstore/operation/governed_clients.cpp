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
    if (owner == nullptr || !std::all_of(client.grants.begin(), client.grants.end(), is_inside)) {
        client.grants.clear();
        owner = nullptr;
    }
    return affiliated(std::move(client), owner);
}

// Returns nullopt if the client is removed, because its organization has left or has replaced it as its admin.
std::optional<ClientRecord> carried_over(ClientRecord client, const Policy& before, const consensus::Roster& next) {
    const Policy& policy = *next.policy;
    const consensus::Approver* approver = next.approver(client.key);
    const Affiliation was = client.affiliation.value_or(Affiliation());
    const Organization* own = policy.named(was.organization);
    const bool has_left = own == nullptr && !was.organization.empty();
    const bool stays_admin = own != nullptr && approver != nullptr && own->admin == approver->name;
    if (has_left || (was.manages && !stays_admin)) {
        client.grants.clear();
        return approver != nullptr ? std::optional(unaffiliated(std::move(client))) : std::nullopt;
    }
    std::erase_if(client.grants, [&](const Grant& grant) {
        return owner_name(before, grant.prefix) != owner_name(policy, grant.prefix);
    });
    return affiliated(std::move(client), own);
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
        grant_own_prefixes(client, *managed, policy);
    }
    clients.put(id, std::move(client));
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
bool add_approved_client(ClientDirectory& clients, const ClientAction& action) {
    const std::vector<consensus::ClientId> taken = clients_matching(clients, action);
    const auto approves = [&](const consensus::ClientId& id) { return clients.find(id)->affiliation->approves; };
    if (std::any_of(taken.begin(), taken.end(), approves) || clients.all().size() >= limits::known_clients_max) {
        return false;
    }
    for (const consensus::ClientId& id : taken) {
        clients.remove(id);
    }
    clients.put(consensus::client_id_of(action.key), {action.client, action.key, {}, Affiliation()});
    return true;
}

// Returns false, and changes nothing, if the action does not apply.
bool apply_action(ClientDirectory& clients, const ClientAction& action, const Policy& policy) {
    if (action.kind == ClientAction::Kind::add) {
        return add_approved_client(clients, action);
    }
    const std::vector<consensus::ClientId> named = clients.all_named(action.client);
    const auto id = std::find_if(named.begin(), named.end(), [&](const consensus::ClientId& each) {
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

}  // namespace

ClientDirectory founding_clients(const ClientDirectory& listed, const consensus::Roster& founders) {
    ClientDirectory clients;
    for (const auto& [id, client] : listed.all()) {
        clients.put(id, unaffiliated(client));
    }
    for (const consensus::Approver& approver : founders.approvers) {
        appoint(clients, approver, *founders.policy);
    }
    return clients;
}

ClientDirectory clients_after_change(const ClientDirectory& clients, const consensus::Roster& now,
                                     const consensus::Roster& next) {
    ClientDirectory after;
    for (const auto& [id, client] : clients.all()) {
        if (!now.policy) {
            after.put(id, newly_governed(client, *next.policy));
        } else if (auto kept = carried_over(client, *now.policy, next)) {
            after.put(id, std::move(*kept));
        }
    }
    for (const consensus::Approver& approver : next.approvers) {
        appoint(after, approver, *next.policy);
    }
    for (const ClientAction& action : next.actions.clients) {
        (void)apply_action(after, action, *next.policy);
    }
    return after;
}

bool has_valid_rights(const ClientAction& action) {
    return action.rights == 0 || (are_valid_rights(action.rights, view_of(action.prefix)) &&
                                  (action.kind != ClientAction::Kind::grant || (action.rights & right_admin) == 0));
}

bool actions_apply(const ClientDirectory& clients, const consensus::Roster& next) {
    ClientDirectory affected;
    for (const ClientAction& action : next.actions.clients) {
        for (const consensus::ClientId& id : clients_matching(clients, action)) {
            affected.put(id, *clients.find(id));
        }
    }
    return std::all_of(next.actions.clients.begin(), next.actions.clients.end(), [&](const ClientAction& action) {
        const bool is_taken = action.kind == ClientAction::Kind::add && !clients_matching(affected, action).empty();
        return !is_taken && apply_action(affected, action, *next.policy);
    });
}

bool is_irrevocable(const ClientRecord& client, ByteView prefix, const Policy& policy) {
    return client.affiliation && client.affiliation->manages &&
           owner_name(policy, prefix) == client.affiliation->organization;
}

}  // namespace loyal::kvstore
