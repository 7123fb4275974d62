// Builds the console's overview from the cluster's status. The function does no I/O.
#pragma once

#include "cli/cluster/cluster_status.h"
#include "cli/terminal/output.h"
#include "config/cluster.h"

namespace loyal::cli {

// Returns the type Overview of lab/player/console/data.ts. The fields outside `replicas` rest on enough reports that
// one of them is honest. Those inside are the replica's own claims, and are null if the claim has the wrong type or is
// out of range.
[[nodiscard]] Json overview_of(const config::Cluster& cluster, const ClusterStatus& status);

}  // namespace loyal::cli
