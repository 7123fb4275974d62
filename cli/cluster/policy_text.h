// Formats the policy and the approved actions of a governed cluster as text and as JSON. The functions do no I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/terminal/output.h"
#include "consensus/policy.h"

namespace loyal::cli {

// Returns a line on the retention and a table of the organizations.
[[nodiscard]] std::string policy_text(const consensus::Policy& policy);
// Returns null if the cluster is not governed.
[[nodiscard]] Json policy_json(const std::optional<consensus::Policy>& policy);

// These two functions return one line for each effect of a change. The lists must be complete, because approvers review
// them before they sign.
[[nodiscard]] std::vector<std::string> policy_differences(const std::optional<consensus::Policy>& now,
                                                          const consensus::Policy& next);
[[nodiscard]] std::vector<std::string> action_lines(const consensus::Actions& actions, const consensus::Policy& policy,
                                                    Audience audience);

}  // namespace loyal::cli
