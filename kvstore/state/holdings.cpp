#include "kvstore/state/holdings.h"

#include <algorithm>
#include <array>

#include "kvstore/operation/principals.h"

namespace loyal::kvstore {
namespace {

constexpr std::array holding_fields{&Holding::leases, &Holding::sessions, &Holding::outcomes, &Holding::client_bytes};

}  // namespace

std::optional<Holding> Holdings::left_for(const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return std::nullopt;
    }
    const Holding& held = organizations_.at(found->second.organization).held;
    Holding left = limit_;
    for (const auto field : holding_fields) {
        left.*field -= std::min(left.*field, held.*field);
    }
    return left;
}

// If the longest-idle session is `key`, the next one belongs to the same client or to the second.
std::optional<SessionKey> Holdings::evictable(const SessionKey& key, const SessionDirectory& sessions,
                                              consensus::Hlc now) const {
    for (const auto& [idle_since, client] : organizations_.at(clients_.at(key.client).organization).by_idleness) {
        const auto idle = sessions.evictable(client, now, key);
        if (idle || client != key.client) {
            return idle;
        }
    }
    return std::nullopt;
}

bool Holdings::may_add_leases(const consensus::ClientId& client, std::size_t count) const {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return true;
    }
    const Organization& organization = organizations_.at(found->second.organization);
    return organization.held.leases - organization.spare_leases + count <= limit_.leases;
}

std::optional<consensus::ClientId> Holdings::with_excess_spare_lease(const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return std::nullopt;
    }
    const Organization& organization = organizations_.at(found->second.organization);
    if (organization.held.leases <= limit_.leases || organization.spare_leases == 0) {
        return std::nullopt;
    }
    return found->second.spare_leases > 0 ? client : *organization.with_spare_leases.begin();
}

void Holdings::count(const consensus::ClientId& id, const Client& client, bool adds) {
    Organization& organization = organizations_[client.organization];
    for (const auto field : holding_fields) {
        std::size_t& total = organization.held.*field;
        total = adds ? total + client.held.*field : total - client.held.*field;
    }
    if (!adds) {
        organization.by_idleness.erase({client.idle_since, id});
    } else if (client.held.sessions > 0) {
        organization.by_idleness.emplace(client.idle_since, id);
    }
    if (client.spare_leases > 0 && adds) {
        organization.spare_leases += client.spare_leases;
        organization.with_spare_leases.insert(id);
    } else if (client.spare_leases > 0) {
        organization.spare_leases -= client.spare_leases;
        organization.with_spare_leases.erase(id);
    }
}

void Holdings::enroll(const consensus::ClientId& id, const ClientRecord& client, bool present) {
    if (const auto before = clients_.extract(id)) {
        count(id, before.mapped(), false);
    }
    // Every removed client counts for its organization or its sponsor, so that its leases end when that one leaves.
    const Affiliation own = client.affiliation.value_or(Affiliation());
    const std::string& organization = own.organization.empty() ? own.sponsor : own.organization;
    if (present ? shares_with_organization(&client) : !organization.empty()) {
        const Holding record{.client_bytes = present ? encode_client(client).size() : 0};
        count(id, clients_.emplace(id, Client{organization, record}).first->second, true);
    }
}

bool Holdings::recount(const consensus::ClientId& id, const LeaseDirectory& leases, const SessionDirectory& sessions) {
    const auto found = clients_.find(id);
    if (found == clients_.end()) {
        return false;
    }
    Client& client = found->second;
    count(id, client, false);
    const SessionDirectory::Summary summary = sessions.summary_of(id);
    client.held = {leases.count_of(id), summary.sessions, summary.operations, client.held.client_bytes};
    client.idle_since = summary.idle_since;
    client.spare_leases = leases.spares_of(id).size();
    if (client.held.leases + client.held.sessions + client.held.client_bytes == 0) {
        clients_.erase(found);
        return true;
    }
    count(id, client, true);
    return false;
}

}  // namespace loyal::kvstore
