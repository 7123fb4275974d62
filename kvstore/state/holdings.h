// Holdings adds up the leases, sessions and client records of each organization of a governed cluster, so that more
// client keys do not give an organization more of them (protocol rule G22). It counts the clients that share their
// organization's resources (principals.h). A removed client, even a former admin, counts until its last lease and
// session are gone.
//
// Holdings is an in-memory index. It depends only on the tables `clients`, `leases` and `sessions`, so a replica that
// rebuilds it at startup gets the same totals.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/rights.h"
#include "kvstore/tables/leases.h"
#include "kvstore/tables/sessions.h"

namespace loyal::kvstore {

struct Holding {
    std::size_t leases = 0;
    std::size_t sessions = 0;
    std::size_t outcomes = 0;      // The outcomes that the sessions cache.
    std::size_t client_bytes = 0;  // The size of the records of the clients that have not been removed.
};
inline constexpr Holding organization_holding_max{
    limits::keys_per_organization_limit * limits::leases_per_client_max,
    limits::keys_per_organization_limit * limits::sessions_per_client_max,
    limits::keys_per_organization_limit * limits::remembered_operations_per_client_max,
    limits::client_bytes_per_organization_max};

class Holdings {
 public:
    explicit Holdings(const Holding& limit = organization_holding_max) : limit_(limit) {}

    // Returns how much more the client's organization may hold, or nullopt if the client is a party of its own.
    [[nodiscard]] std::optional<Holding> left_for(const consensus::ClientId& client) const;
    // Returns a long-idle session of the organization of `key.client` that is safe to evict and is not `key`, or
    // nullopt. Requires that left_for() has a value for that client.
    [[nodiscard]] std::optional<SessionKey> evictable(const SessionKey& key, const SessionDirectory& sessions,
                                                      consensus::Hlc now) const;
    // Returns true if the client's organization may have `count` more leases once its spare ones are deleted. A client
    // that is a party of its own always may.
    [[nodiscard]] bool may_add_leases(const consensus::ClientId& client, std::size_t count) const;
    // If the client's organization is above its limit of leases, returns one of its clients that has a spare lease.
    [[nodiscard]] std::optional<consensus::ClientId> with_excess_spare_lease(const consensus::ClientId& client) const;

    // Returns the clients that hold something, including removed ones, of the organizations that `is_wanted` accepts.
    [[nodiscard]] std::vector<consensus::ClientId> clients_where(const auto& is_wanted) const {
        std::vector<consensus::ClientId> ids;
        for (const auto& [id, client] : clients_) {
            if (is_wanted(client.organization)) {
                ids.push_back(id);
            }
        }
        return ids;
    }

    // Adopts a new or changed client record. The caller must call recount() next.
    void enroll(const consensus::ClientId& id, const ClientRecord& client, bool present);
    // Updates the totals after the client's leases or sessions changed. Returns true if the client was removed and has
    // just stopped counting.
    [[nodiscard]] bool recount(const consensus::ClientId& id, const LeaseDirectory& leases,
                               const SessionDirectory& sessions);

 private:
    struct Client {
        std::string organization;
        Holding held;
        consensus::Hlc idle_since = {};  // When its longest-idle session last executed an operation.
        std::size_t spare_leases = 0;
    };
    struct Organization {
        Holding held;
        std::set<std::pair<consensus::Hlc, consensus::ClientId>> by_idleness;  // The clients that have sessions.
        std::size_t spare_leases = 0;
        std::set<consensus::ClientId> with_spare_leases;
    };
    void count(const consensus::ClientId& id, const Client& client, bool adds);

    Holding limit_;
    std::map<consensus::ClientId, Client> clients_;
    std::map<std::string, Organization> organizations_;
};

}  // namespace loyal::kvstore
