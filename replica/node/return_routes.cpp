#include "replica/node/return_routes.h"

#include <algorithm>

namespace loyal::replica {

void ReturnRoutes::connected(std::uint64_t link, const consensus::ClientId& client, const consensus::Principal& owner) {
    disconnected(link);
    links_[link] = Link{client, {}};
    Client& known = clients_.try_emplace(client, Client{owner, {}, {}}).first->second;
    known.links.insert(link);
    known.unused.insert(link);
}

void ReturnRoutes::disconnected(std::uint64_t link) {
    const auto found = links_.find(link);
    if (found == links_.end()) {
        return;
    }
    const auto client = clients_.find(found->second.client);
    for (const consensus::SessionId session : found->second.sessions) {
        routes_.erase({client->first, session});
    }
    shares_.remove(client->second.owner, found->second.sessions.size());
    client->second.links.erase(link);
    client->second.unused.erase(link);
    if (client->second.links.empty()) {
        clients_.erase(client);
    }
    links_.erase(found);
}

void ReturnRoutes::forget(const Key& key) {
    const auto route = routes_.find(key);
    links_.at(route->second.link).sessions.erase(route->second.place);
    shares_.remove(clients_.at(key.first).owner);
    routes_.erase(route);
}

void ReturnRoutes::evict() {
    const consensus::Principal victim = shares_.largest();
    const auto sessions_of = [this](std::uint64_t link) { return links_.at(link).sessions.size(); };
    const std::uint64_t fullest = std::ranges::max(clients_.at(victim.key).links, {}, sessions_of);
    forget({victim.key, links_.at(fullest).sessions.front()});
    throttle_(victim);
}

void ReturnRoutes::used(std::uint64_t link, const consensus::ClientId& client, consensus::SessionId session) {
    const auto known = links_.find(link);
    if (known == links_.end() || known->second.client != client) {
        return;
    }
    std::list<consensus::SessionId>& sessions = known->second.sessions;
    if (!sessions.empty() && sessions.back() == session) {
        return;  // The route is current, as it is for most requests.
    }
    Client& sender = clients_.at(client);
    sender.unused.erase(link);
    const Key key{client, session};
    if (const auto route = routes_.find(key); route != routes_.end()) {
        sessions.splice(sessions.end(), links_.at(route->second.link).sessions, route->second.place);
        route->second.link = link;
        return;
    }
    if (routes_.size() >= sessions_max_) {
        evict();
    }
    routes_[key] = Route{link, sessions.insert(sessions.end(), session)};
    shares_.add(sender.owner);
}

void ReturnRoutes::tick(std::uint64_t now_ms) {
    const std::size_t refill = (now_ms - std::exchange(now_ms_, now_ms)) * copies_per_ms;
    for (auto party = copies_.begin(); party != copies_.end();) {
        party->second -= std::min(party->second, refill);
        party = party->second == 0 ? copies_.erase(party) : std::next(party);
    }
}

std::vector<std::uint64_t> ReturnRoutes::links(const consensus::ClientId& client, consensus::SessionId session,
                                               std::size_t bytes) {
    const auto found = clients_.find(client);
    if (found == clients_.end()) {
        return {};
    }
    const Client& to = found->second;
    const auto route = link_of(client, session);
    std::vector<std::uint64_t> result;
    if (route) {
        result.push_back(*route);
    }
    const auto add = [&](std::uint64_t link, std::size_t budget) {
        if (!result.empty()) {
            std::size_t& spent = copies_[to.owner.party];
            if (spent >= budget) {
                return false;
            }
            spent += 1 + bytes / copy_bytes;
        }
        result.push_back(link);
        return true;
    };
    // Link ids grow, so a larger one was opened later. Copies for a known session are rarely needed, and leave half of
    // the party's budget for replies to sessions whose connection is unknown.
    bool has_budget = true;  // False once add() has refused a copy. The first connection is free.
    for (auto link = to.unused.rbegin(); has_budget && link != to.unused.rend() && *link >= route.value_or(0); ++link) {
        has_budget = add(*link, route ? copies_max / 2 : copies_max);
    }
    if (!route) {
        for (auto link = to.links.rbegin(); has_budget && link != to.links.rend(); ++link) {
            has_budget = to.unused.contains(*link) || add(*link, copies_max);
        }
        if (!has_budget) {
            throttle_(to.owner);
        }
    }
    std::ranges::sort(result);
    return result;
}

std::optional<std::uint64_t> ReturnRoutes::link_of(const consensus::ClientId& client,
                                                   consensus::SessionId session) const {
    const auto route = routes_.find(Key{client, session});
    return route == routes_.end() ? std::nullopt : std::optional(route->second.link);
}

std::optional<consensus::ClientId> ReturnRoutes::client_of(std::uint64_t link) const {
    const auto found = links_.find(link);
    return found == links_.end() ? std::nullopt : std::optional(found->second.client);
}

std::vector<std::uint64_t> ReturnRoutes::all_links() const {
    std::vector<std::uint64_t> result;
    result.reserve(links_.size());
    for (const auto& [link, state] : links_) {
        result.push_back(link);
    }
    return result;
}

}  // namespace loyal::replica
