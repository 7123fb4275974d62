// Which members `status` reports as convicted. One replica's claim is never enough, because that replica may be the
// faulty one. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/terminal/output.h"

#include "config/cluster.h"

namespace loyal::cli {

// Returns the IDs, ascending, of the members against whose present key a row carries a proof that verifies, or which w
// replicas of the present epoch report as convicted. `rows`: of a status document (status_report.h).
[[nodiscard]] std::vector<std::uint16_t> convicted_members(const config::Cluster& cluster, const Json& rows);

// Lines for a status document: one for each convicted member, with the next command, and one for each replica whose
// claim is unconfirmed. The latter does not repeat the accusation.
[[nodiscard]] std::string conviction_lines(const Json& document);

// True if the row's alarm at `index` reports a conviction; conviction_lines stands in for it.
[[nodiscard]] bool is_conviction_alarm(const Json& row, std::size_t index);

}  // namespace loyal::cli
