// Combines what the replicas report about each other, for `loyal status`: the round trips between them, and which of
// them have failed as primary. Each report is an unverified claim. The functions do no I/O.
#pragma once

#include <map>
#include <string>

#include "cli/terminal/output.h"
#include "health/reported_status.h"

namespace loyal::cli {

struct PeerReports {
    // By the IDs of the reporter and of its peer. It holds only plausible times between the listed replicas.
    std::map<MemberNumber, std::map<MemberNumber, double>> round_trips_ms;
    health::ReplicaIds on_trial, passed_over;
};

// A replica counts as on trial or as passed over if at least `needed` others report that.
[[nodiscard]] PeerReports peer_reports(const health::ReportedStatuses& replicas, std::size_t needed);
// Returns {"FROM": {"TO": milliseconds}}.
[[nodiscard]] Json round_trips_json(const PeerReports& reports);
// Returns the lines that `loyal status` prints about `reports`, which are none if it is empty.
[[nodiscard]] std::string peer_lines(const health::ReportedStatuses& replicas, const PeerReports& reports,
                                     std::size_t columns);

}  // namespace loyal::cli
