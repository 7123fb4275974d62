// Searches for a seed that fails because one protocol rule is removed. This tests the simulator: a swarm that passes
// without a rule is no evidence for the code of that rule.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "sim/rules/rule_table.h"
#include "sim/scenario.h"

namespace loyal::sim {

// Returns the family of scenarios that `search` runs, or an error if it is invalid.
[[nodiscard]] Result<Mix> search_mix(const RuleSearch& search);

struct FoundRemoval {
    std::uint64_t seeds = 0;  // Number of seeds that were needed, including the one that failed.
    std::string violation;
    std::string replay;  // The command that repeats the run.
};

// Runs up to `seeds` seeds from `first` without the rule. Returns the first one that fails, with a safety violation if
// `kind` is safety, and that passes with the rule. Returns nullopt if there is none, and an error if `search` is
// invalid.
[[nodiscard]] Result<std::optional<FoundRemoval>> find_removal(std::string_view rule, RuleClass kind,
                                                               const RuleSearch& search, std::uint64_t first,
                                                               std::uint64_t seeds);

// Returns the names of the rules that have a search, a directed test or a proof.
[[nodiscard]] std::vector<std::string> rules_with_evidence();

// Searches for the removal of each of `rules`, and prints a Markdown table. Returns false if one was not found.
[[nodiscard]] bool print_removed_rules(const std::vector<std::string>& rules, std::uint64_t first, std::uint64_t seeds,
                                       bool prints_replays);

}  // namespace loyal::sim
