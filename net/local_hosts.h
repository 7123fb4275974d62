// Finds out which hosts are this machine, for the commands that start local replicas.
#pragma once

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "net/resolver.h"

namespace loyal::net {

// How long to wait for a name that may be this machine's. It is long enough for the system to try a second name server.
inline constexpr std::chrono::seconds local_lookup_timeout{12};

struct LocalHosts {
    std::set<std::string> local;        // The hosts that have an address of this machine.
    std::vector<std::string> failures;  // An error message for each host whose lookup failed or timed out.
};

enum class LookUntil { all_are_known, one_is_not_local };

// Looks up all `hosts` in parallel. Returns as soon as the condition `until` holds, or after `timeout`.
[[nodiscard]] LocalHosts find_local_hosts(const std::set<std::string>& hosts, LookUntil until,
                                          Resolver& resolver = Resolver::shared(),
                                          std::chrono::milliseconds timeout = local_lookup_timeout);

}  // namespace loyal::net
