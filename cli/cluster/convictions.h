// The lines of `loyal status` about members that are convicted, that is, proven to have misbehaved.
#pragma once

#include <cstddef>
#include <string>

#include "cli/terminal/output.h"

namespace loyal::cli {

// Returns the lines about Byzantine replicas that `loyal status` prints below its table.
// - For each replica that is proven Byzantine, a line tells the operator which command to run next.
// - For each unconfirmed accusation, a line names the accusing replica but not the accused one.
[[nodiscard]] std::string conviction_lines(const Json& document);

// Returns true if an alarm reports a proven Byzantine replica. `row` is one replica's status, and `index` is the
// alarm's position in that status. `loyal status` uses this to leave such alarms out of its table, because it prints
// them separately.
[[nodiscard]] bool is_conviction_alarm(const Json& row, std::size_t index);

}  // namespace loyal::cli
