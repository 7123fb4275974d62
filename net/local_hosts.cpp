#include "net/local_hosts.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "base/sync/condition_variable.h"
#include "net/ports.h"

namespace loyal::net {

LocalHosts find_local_hosts(const std::set<std::string>& hosts, LookUntil until, Resolver& resolver,
                            std::chrono::milliseconds timeout) {
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    std::mutex mutex;
    ConditionVariable changed;
    std::map<std::string, Result<Resolver::Addresses>> arrived;
    std::vector<Resolver::Ticket> tickets;  // Destroyed before the variables that the callbacks use.
    for (const std::string& host : hosts) {
        const auto deliver = [&, host](const Result<Resolver::Addresses>& addresses) {
            const std::lock_guard lock(mutex);
            arrived.emplace(host, addresses);
            changed.notify_one();
        };
        if (is_address(host)) {
            deliver(resolver.wait_for(host, timeout));
        } else {
            tickets.push_back(resolver.resolve(host, deliver));
        }
    }
    const auto can_bind = [](const std::string& address) { return try_to_bind(address, 0) == 0; };
    LocalHosts found;
    std::set<std::string> pending = hosts;
    std::unique_lock lock(mutex);
    while (!pending.empty() && changed.wait_until(lock, deadline, [&] { return !arrived.empty(); })) {
        for (const auto& [host, addresses] : std::exchange(arrived, {})) {
            pending.erase(host);
            if (!addresses) {
                found.failures.push_back(addresses.error().message);
            } else if (std::ranges::any_of(*addresses, can_bind)) {
                found.local.insert(host);
            }
        }
        if (until == LookUntil::one_is_not_local && found.local.size() + pending.size() < hosts.size()) {
            return found;
        }
    }
    for (const std::string& host : pending) {
        found.failures.push_back(silent_lookup_text(host));
    }
    return found;
}

}  // namespace loyal::net
