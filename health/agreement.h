// Compares the state digests and the commit certificates in the replicas' status responses.
#pragma once

#include <optional>
#include <vector>

#include "consensus/membership.h"
#include "health/reported_status.h"

namespace loyal::health {

// What shows that a disagreement is a fork, and not a false report or the corrupt state of a few replicas.
enum class ForkProof : std::uint8_t {
    none,
    reports,       // Two digests have f+1 reporters each, or one each in the crash fault model.
    certificates,  // Valid commit certificates exist for two blocks at one height.
};

struct Disagreement {
    std::uint64_t height = 0;
    std::vector<ReplicaIds> groups;  // The reporters of each digest or certified block, the largest group first.
    ForkProof proof = ForkProof::none;
    // The replicas whose digest f+1 others contradict, at this or another height. Empty in a fork.
    ReplicaIds outvoted = {};
};

// Returns the most serious disagreement, at the lowest height at which the responses show it.
[[nodiscard]] std::optional<Disagreement> find_disagreement(const consensus::Membership& members,
                                                            const crypto::SignatureVerifier& signatures,
                                                            const ReportedStatuses& statuses);

}  // namespace loyal::health
