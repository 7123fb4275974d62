// Combines what the replicas report about each other, for `loyal status`: the round trips between them, and which of
// them have failed as primary. Each report is an unverified claim. The functions do no I/O.
#pragma once

#include <string>

#include "cli/terminal/output.h"

namespace loyal::cli {

// `rows` is the JSON array of the replicas' status rows (status_report.h).
// Returns {"FROM": {"TO": milliseconds}}, keyed by replica ID. It holds only plausible times between listed replicas.
[[nodiscard]] Json round_trips_of(const Json& rows);
// Returns the IDs of the replicas for which at least `needed` others set the flag `detector.peers.ID.<flag>`.
[[nodiscard]] Json flagged_members(const Json& rows, const char* flag, std::size_t needed);
// Formats the fields `round_trips_ms`, `on_trial` and `passed_over` of a status document. Empty if they are empty.
[[nodiscard]] std::string peer_lines(const Json& document, std::size_t columns);

}  // namespace loyal::cli
