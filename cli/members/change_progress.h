// How far a change is, and waiting for its end.
#pragma once

#include <chrono>

#include "cli/members/approver_client.h"

namespace loyal::cli {

struct ChangeProgress {
    std::string state = "proposed";  // approved, decided, in_force, done
    std::vector<std::string> approved_by;
    std::size_t withdrawals = 0;
    ReplicaNumbers ready, confirmed;
    std::map<std::uint16_t, std::string> waits_for;  // and why
};

// Asks the newcomers that are not ready.
[[nodiscard]] ChangeProgress progress_of(const ApproverClient& approver, const Outlook& outlook,
                                         const consensus::Proposal& proposal);
[[nodiscard]] std::vector<std::string> progress_lines(const consensus::Roster& now, const consensus::Roster& next,
                                                      const ChangeProgress& progress);
// "change ID of epoch E:", and what it changes.
[[nodiscard]] std::string change_text(const config::Cluster& cluster, const consensus::Roster& now,
                                      const consensus::Roster& next);
[[nodiscard]] Json change_json(const config::Cluster& cluster, const consensus::Roster& now,
                               const consensus::Roster& next, const ChangeProgress& progress);

struct Waiting {
    OutputFormat format = OutputFormat::simple;
    std::chrono::steady_clock::time_point deadline = std::chrono::steady_clock::time_point::max();
};
// Tells how it goes until a quorum of the new epoch has confirmed it. Exit 1: it is over without that; 4: the time is,
// or somebody pressed Ctrl-C. Where `next` is `now`, only the confirmation is waited for.
[[nodiscard]] Answer<Exit> follow_change(ApproverClient& approver, const consensus::Roster& now,
                                         const consensus::Roster& next, const Waiting& waiting);

}  // namespace loyal::cli
