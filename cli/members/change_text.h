// Rosters, and the change from one to the next, in words and as JSON. Pure.
#pragma once

#include <string>
#include <vector>

#include "cli/terminal/output.h"
#include "config/cluster.h"

namespace loyal::cli {

// Long enough that nobody can make up another change with the same.
[[nodiscard]] std::string change_id(const consensus::Roster& roster);
[[nodiscard]] std::string key_prefix(const crypto::PublicKey& key);
// Its name, or the beginning of the key.
[[nodiscard]] std::string approver_name(const consensus::Roster& roster, const crypto::PublicKey& key);
// Of all, in order of name: "admin, org-a-admin".
[[nodiscard]] std::string approver_names(const consensus::Roster& roster);
// "window = 8, checkpoint_interval = ..."
[[nodiscard]] std::string settings_text(const consensus::Roster& roster);

// A line for everything in which they differ: this is what an approver signs.
[[nodiscard]] std::vector<std::string> differences(const config::Cluster& cluster, const consensus::Roster& now,
                                                   const consensus::Roster& next);
// What is allowed, but not wise.
[[nodiscard]] std::vector<std::string> warnings_of_change(consensus::FaultModel model, const consensus::Roster& now,
                                                          const consensus::Roster& next);

// epoch, n, f, quorum, members, settings, approvals, approvers.
[[nodiscard]] Json roster_json(const config::Cluster& cluster, const consensus::Roster& roster);

}  // namespace loyal::cli
