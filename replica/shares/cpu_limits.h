// Computes the CPU limits of the parties for a host that is short of CPU (docs/internals/shares.md). Fair queues divide
// the time of each thread, but they let a flood fill every idle moment. If the threads compete for cores, the flood
// then takes that time from the threads that serve the others. A party that uses far more than its rivals is therefore
// slowed down. The function is pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "consensus/principal.h"

namespace loyal::replica {

// No party is limited to less than this fraction of a core.
inline constexpr double cpu_limit_min = 0.1;
// A party with fewer requests than this is no rival, so that a status poll or a lease does not slow a bulk load down.
// A single caller must stay above it while a flood delays each of its requests.
inline constexpr double rival_requests_per_s = 15;

struct RecentUse {
    consensus::Party::Kind kind = consensus::Party::Kind::client;
    double cores = 0;
    double requests_per_s = 0;
};

// Returns the fraction of a core that each party may use, or nullopt for a party that has no rival. `writes_wait` is
// true if a client has sent this replica a write that is not executed yet.
[[nodiscard]] std::vector<std::optional<double>> cpu_limits(const std::vector<RecentUse>& parties,
                                                            bool writes_wait = false);

}  // namespace loyal::replica
