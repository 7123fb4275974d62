// Builds the output of `loyal status` from the replicas' status responses. The functions do no I/O.
#pragma once

#include <string>
#include <vector>

#include "cli/terminal/output.h"

#include "client/client.h"
#include "config/cluster.h"

namespace loyal::cli {

// Returns the JSON document that `loyal status -w json` prints. A replica that did not respond has a row with its ID,
// "reachable": false and the reason in "why". Fields that a replica did not report are null.
[[nodiscard]] Json status_document(const config::Cluster& cluster, const std::vector<client::ReplicaStatus>& answers);
// Formats a status document as a table that fits in `columns` and has one row per replica. Alarms, long descriptions
// of injected faults and the reasons why replicas are unreachable are printed below the table.
[[nodiscard]] std::string status_table(const Json& document, std::size_t columns = SIZE_MAX);
// Returns the table followed by the verdict.
[[nodiscard]] std::string status_text(const Json& document, std::size_t columns);

}  // namespace loyal::cli
