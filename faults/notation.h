// Parses the parts of faults that are written the same way in commands and scenarios.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::faults {

// Splits a partition such as "0,1 / 2,3" or "0, 1 | 2, 3" into its groups, "0,1" and "2,3". Fails if there is only one
// group. The caller checks the members.
[[nodiscard]] Result<std::vector<std::string>> partition_groups(std::string_view text);
// Parses a probability written as a percentage ("30%") or a fraction ("0.3").
[[nodiscard]] Result<double> parse_link_share(std::string_view text);
// Parses a bandwidth limit such as "65536", "64kB/s", "64KiB/s" or "1.5MB/s" and returns bytes per second. "0" and
// "unlimited" return 0, which means no limit.
[[nodiscard]] Result<std::uint64_t> parse_link_rate(std::string_view text);
// Returns the fault `line` for the replicas `group`, such as "1,2": a `collude` without an argument names all of them.
[[nodiscard]] std::string with_accomplices(std::string_view line, const std::vector<std::uint16_t>& group);

}  // namespace loyal::faults
