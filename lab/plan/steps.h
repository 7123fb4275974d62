// The steps of a scenario: reading one, and whether all of them make sense together. Private to lab; pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "lab/plan/scenario.h"

namespace loyal::lab {

// The keys of which a step has one: orders (faults/order.h), and what only the lab does.
inline constexpr std::array<std::string_view, 16> step_keys{
    "fault",          "net",          "clock",     "disk",
    "pause",          "kill",         "restart",   "expect-restart-refused",
    "power-cut",      "heal",         "lose-disk", "save-disk",
    "roll-back-disk", "pause-holder", "ask",       "split"};

// Of `scenario` the cluster and the workload are needed.
[[nodiscard]] Result<Step> parse_step(std::string_view key, const std::string& value, const Scenario& scenario);
// Every traitor can be made as a step describes it, where clients have these names.
[[nodiscard]] Result<void> check_lies(const Step& step, const Scenario& scenario,
                                      const std::vector<std::string>& clients);
// "default", "lab" and the people's.
[[nodiscard]] std::vector<std::string> client_names_of(const Workload& workload);
// In order of time: only the living die, only the dead are started, and only a disk that was saved is rolled back.
[[nodiscard]] Result<void> check_life(const std::vector<Step>& steps, const ClusterShape& cluster);

}  // namespace loyal::lab
