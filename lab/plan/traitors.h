// Turns a number of traitors and their behavior into the steps of a scenario, so that a sweep can vary both.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lab/plan/edit.h"
#include "lab/plan/scenario.h"

namespace loyal::lab {

// The paths of the two settings (see edit.h).
inline constexpr const char* traitor_count_path = "traitors.count";
inline constexpr const char* traitor_behavior_path = "traitors.behavior";

// Returns the names of the behaviors that need no file from the user.
[[nodiscard]] std::vector<std::string> built_in_behaviors();

// Evaluates a number of traitors ("2", "f" or "f+1") or a range of them ("0..f+1") for one cluster.
[[nodiscard]] Result<std::vector<std::size_t>> traitor_counts(std::string_view text, const ClusterShape& cluster);

// Returns the steps that give `behavior` to the first `count` replicas at the start of the fault phase. Those replicas
// are the first primaries. A behavior that lacks a required argument gets one that fits the scenario.
[[nodiscard]] Result<std::vector<AddedStep>> traitor_steps(const Scenario& scenario, std::string_view count,
                                                           std::string_view behavior);

}  // namespace loyal::lab
