// Evaluates a membership change against the cluster's present condition: which members are faulty, and which approvers
// are known to hold their keys.
#pragma once

#include <set>

#include "config/cluster.h"
#include "health/cluster_health.h"

namespace loyal::client {

struct RemainingTolerance {
    std::vector<consensus::MemberNumber> faulty;  // The faulty replicas that the change keeps.
    int spare = 0;  // The further faults that the cluster will tolerate. Negative if it will already have too many.
};
[[nodiscard]] RemainingTolerance tolerance_after(consensus::FaultModel model, const consensus::Configuration& now,
                                                 const consensus::Configuration& next, const health::Faults& faulty);

// Returns the approvers of `next` whose unencrypted private key is in the cluster directory or the working directory.
// A signed description does not count, because its key may have been lost since.
[[nodiscard]] std::set<crypto::PublicKey> approver_keys_here(const config::Cluster& cluster,
                                                             const consensus::Configuration& next);
// Returns a warning if too few approvers of `next` are known to hold their keys, or an empty string. `signers` approve
// this change, and `held` are the other keys that are known to exist.
[[nodiscard]] std::string unproven_approvers_warning(const consensus::Configuration& now,
                                                     const consensus::Configuration& next,
                                                     const std::set<crypto::PublicKey>& signers,
                                                     const std::set<crypto::PublicKey>& held);

}  // namespace loyal::client
