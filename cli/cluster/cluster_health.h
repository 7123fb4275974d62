// What the replicas' answers say of the cluster together: whether a write commits now, and how many more replicas may
// fail. Each replica decides for itself whether it takes part, and why not (replica/health.h). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "cli/terminal/output.h"

#include "config/cluster.h"

namespace loyal::cli {

struct ClusterHealth {
    bool writes_commit = false;
    std::size_t taking_part = 0;  // replicas that vote
    std::size_t refusing = 0;     // of them, those that take no writes
    std::size_t tolerates = 0;    // further faulty replicas
    std::vector<std::uint16_t> convicted;
};

// Returns the array `field` of a replica's row, or an empty array if the replica sent anything else.
[[nodiscard]] const Json& list_in(const Json& row, const char* field);

// `rows`: of a status document (status_report.h). Whoever answers nonsense takes no part, and nobody can take part by
// its own word alone. A member in `convicted` (convictions.h) counts as a fault even while it takes part.
[[nodiscard]] ClusterHealth cluster_health(const consensus::Quorum& quorum, const Json& rows,
                                           const std::vector<std::uint16_t>& convicted = {});
// One line that says what holds and what does not.
[[nodiscard]] std::string verdict(const ClusterHealth& health, const consensus::Quorum& quorum,
                                  consensus::FaultModel model);

}  // namespace loyal::cli
