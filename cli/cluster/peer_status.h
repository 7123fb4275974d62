// Combines what the replicas report about each other, for `loyal status`: the round trips between them, and which of
// them have failed as primary. Each report is an unverified claim. The functions do no I/O.
#pragma once

#include <map>
#include <string>

#include "cli/terminal/output.h"
#include "health/reported_status.h"

namespace loyal::cli {

struct PeerReports {
    // Indexed by the reporter's ID and then the peer's ID. Holds only plausible times between the listed replicas.
    std::map<MemberNumber, std::map<MemberNumber, double>> round_trips_ms;
    health::ReplicaIds on_trial, passed_over;
};

// Combines the reports. A replica counts as on trial (its last turn as primary failed or was too slow) or as passed
// over (its next turn is skipped) if at least `needed` other replicas report it as such.
[[nodiscard]] PeerReports peer_reports(const health::ReportedStatuses& replicas, std::size_t needed);
// Returns {"FROM": {"TO": milliseconds}}.
[[nodiscard]] Json round_trips_json(const PeerReports& reports);
// Returns the lines that `loyal status` prints about `reports`, which are none if it is empty.
[[nodiscard]] std::string peer_lines(const health::ReportedStatuses& replicas, const PeerReports& reports,
                                     std::size_t columns);

}  // namespace loyal::cli
