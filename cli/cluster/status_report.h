// Formats the text that `loyal status` prints. The functions do no I/O.
#pragma once

#include <string>

#include "cli/cluster/cluster_status.h"

namespace loyal::cli {

// Returns a table that fits in `columns` and has one row per replica. Alarms, long descriptions of injected faults and
// the reasons why replicas are unreachable are printed below the table.
[[nodiscard]] std::string status_table(const ClusterStatus& status, std::size_t columns = SIZE_MAX);
// Tells how to bring back a replica that is down, if the fault model is crash-stop. Otherwise returns an empty string.
[[nodiscard]] std::string crash_stop_remedy(const ClusterStatus& status, MemberNumber id);
// Returns the table followed by the verdict.
[[nodiscard]] std::string status_text(const ClusterStatus& status, std::size_t columns);

}  // namespace loyal::cli
