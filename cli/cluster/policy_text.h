// Formats the policy and the approved actions of a governed cluster as text and as JSON. The functions do no I/O.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "cli/terminal/output.h"
#include "consensus/policy.h"

namespace loyal::cli {

struct QuantityUnit {
    std::string_view name;
    std::uint64_t factor = 1;
};
inline constexpr std::array<QuantityUnit, 5> size_units{
    {{"B", 1}, {"KiB", 1ULL << 10U}, {"MiB", 1ULL << 20U}, {"GiB", 1ULL << 30U}, {"TiB", 1ULL << 40U}}};
// Formats a quota without rounding, as it would be typed, such as "8GiB".
[[nodiscard]] std::string quota_text(std::uint64_t bytes);
// Formats a duration in the same way, such as "36h".
[[nodiscard]] std::string exact_duration_text(std::uint64_t ms);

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
