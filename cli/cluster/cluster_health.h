// Combines the status responses of all replicas into the health of the cluster: whether writes can commit, and how many
// more replica failures it tolerates. Each replica reports whether it participates in consensus and, if not, why
// (replica/health.h). The functions do no I/O.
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
    bool clocks_split = false;             // True if `writes_commit` is false only because too few clocks agree.
    std::size_t taking_part = 0;           // Number of replicas that participate in consensus.
    std::size_t refusing = 0;              // Number of participating replicas that refuse writes.
    std::size_t clocks_off = 0;            // Number of participating replicas whose clocks disagree with the others'.
    std::size_t tolerates = 0;             // Number of additional replica failures that the cluster tolerates.
    std::vector<std::uint16_t> convicted;  // IDs of the replicas that are proven to have violated the protocol.
};

// Returns the JSON array named `field` from one replica's status (`row`). Returns an empty array if the field is
// missing or is not an array.
[[nodiscard]] const Json& list_in(const Json& row, const char* field);

// Returns true if the replica whose status is `row` counts as participating in consensus (see cluster_health).
[[nodiscard]] bool takes_part(const Json& row, const Json& rows, const consensus::Quorum& quorum);

// Computes the cluster's health from `rows`, a JSON array with the status of each replica (see status_report.h).
// A replica counts as participating in consensus only if its status is well-formed and other replicas confirm that it
// participates.
// `convicted` lists the IDs of the replicas that are proven Byzantine. They count as faulty even if they participate.
[[nodiscard]] ClusterHealth cluster_health(const consensus::Quorum& quorum, const Json& rows,
                                           const std::vector<std::uint16_t>& convicted = {});
// Returns the one-line health summary that `loyal status` prints below its table.
[[nodiscard]] std::string verdict(const ClusterHealth& health, const consensus::Quorum& quorum,
                                  consensus::FaultModel model);

}  // namespace loyal::cli
