// Finds the members that the replicas' status responses prove to be Byzantine.
#pragma once

#include "consensus/membership.h"
#include "health/reported_status.h"

namespace loyal::health {

// Returns the members that are proven Byzantine ("convicted"). Either some status has valid evidence that is signed
// with the member's current key, or f+1 current members (one in the crash fault model) report the conviction.
[[nodiscard]] ReplicaIds convicted_members(const consensus::Membership& members,
                                           const crypto::SignatureVerifier& signatures,
                                           const ReportedStatuses& statuses);

}  // namespace loyal::health
