// Applies the NAME=VALUE settings of a governed cluster to its policy, for `loyal cluster assemble --set` and `loyal
// members set`. The caller validates the resulting policy. The functions do no I/O.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "consensus/policy.h"

namespace loyal::config {

// Describes the settings, for the help texts of both commands.
inline constexpr const char* policy_settings_help =
    "retention=DURATION (history that is never compacted automatically; default: 24h), quota=SIZE (storage quota of "
    "every organization; default: 8GiB), quota.ORG=SIZE, prefixes.ORG=PREFIX,... (adds the organization if it is new, "
    "and removes it if the list is empty) and admin.ORG=APPROVER (empty for shared prefixes)";

[[nodiscard]] bool is_policy_setting(const std::string& name);
// Parses a size such as "8GiB".
[[nodiscard]] Result<std::uint64_t> read_quota(const std::string& text);
// Formats a quota without rounding, as it would be typed, such as "8GiB".
[[nodiscard]] std::string quota_text(std::uint64_t bytes);
// Formats a duration in the same way, such as "36h".
[[nodiscard]] std::string exact_duration_text(std::uint64_t ms);

// Adds the organization that the approver NAME-admin manages. It is called NAME and owns the prefix NAME/, where a
// leading "org-" is dropped. Its quota is the smallest one in the policy. Does nothing if the approver has another kind
// of name or already manages an organization.
void add_organization_of(consensus::Policy& policy, const std::string& approver);

[[nodiscard]] Result<void> apply_policy_settings(consensus::Policy& policy, std::vector<std::string> words);

}  // namespace loyal::config
