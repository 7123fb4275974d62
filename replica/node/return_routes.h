// ReturnRoutes decides on which of a client's connections a reply is sent. A client can have several
// connections, because several processes, each with its own session, may share one client key.
// - If this replica has never received a request from the session, it replies on all of the client's connections. This
//   is common on a backup replica, because most requests go only to the primary.
// - Otherwise it replies on the connection that the session used. It also replies on any newer, still unused connection
//   of the client, because the session may have reconnected.
//
// A principal is a client key together with its party, the group of keys that is charged as one
// (consensus/principal.h). Each party has a budget for the copies of a reply beyond the first, and the newest unused
// connections go first. A session that misses its reply sends the request to all replicas, which then know its
// connection. The number of tracked sessions is bounded, and at the limit a new session evicts a route of the key that
// has the most routes within the party that has the most. Single-threaded.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "consensus/shares.h"

namespace loyal::replica {

class ReturnRoutes {
 public:
    // A party's budget for copies, and how fast it refills. A large copy counts once more for each `copy_bytes`.
    static constexpr std::size_t copies_max = 2'048, copies_per_ms = 12, copy_bytes = 4'096;
    // Callback for a principal that loses a route or a copy.
    using Throttle = std::function<void(const consensus::Principal& principal)>;

    ReturnRoutes(std::size_t sessions_max, Throttle throttle)
        : sessions_max_(sessions_max), throttle_(std::move(throttle)) {}

    // `owner` is charged for the routes and copies of this connection.
    void connected(std::uint64_t link, const consensus::ClientId& client, const consensus::Principal& owner);
    void disconnected(std::uint64_t link);
    // Records that a request from this client session arrived on connection `link`, so that replies go there.
    void used(std::uint64_t link, const consensus::ClientId& client, consensus::SessionId session);
    void tick(std::uint64_t now_ms);

    // Returns the connections that get a reply with results of this size, and charges the client's party for them.
    [[nodiscard]] std::vector<std::uint64_t> links(const consensus::ClientId& client, consensus::SessionId session,
                                                   std::size_t bytes = 0);
    // Returns the connection that the session used last, if it is known.
    [[nodiscard]] std::optional<std::uint64_t> link_of(const consensus::ClientId& client,
                                                       consensus::SessionId session) const;
    [[nodiscard]] std::optional<consensus::ClientId> client_of(std::uint64_t link) const;
    [[nodiscard]] std::vector<std::uint64_t> all_links() const;
    [[nodiscard]] std::size_t sessions() const { return routes_.size(); }

 private:
    using Key = std::pair<consensus::ClientId, consensus::SessionId>;
    struct Route {
        std::uint64_t link = 0;
        std::list<consensus::SessionId>::iterator place;
    };
    struct Client {
        consensus::Principal owner;  // Fixed while the client has a connection.
        std::set<std::uint64_t> links;
        std::set<std::uint64_t> unused;  // The connections on which no session has sent a request batch.
    };
    struct Link {
        consensus::ClientId client;
        std::list<consensus::SessionId> sessions;  // Least recently used first.
    };
    void forget(const Key& key);
    void evict();

    std::size_t sessions_max_;
    Throttle throttle_;
    std::map<std::uint64_t, Link> links_;
    std::map<consensus::ClientId, Client> clients_;
    std::map<Key, Route> routes_;
    consensus::Shares shares_;                        // Counts each principal's routes.
    std::map<consensus::Party, std::size_t> copies_;  // The spent part of each budget.
    std::uint64_t now_ms_ = 0;
};

}  // namespace loyal::replica
