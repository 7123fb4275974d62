// Parses the steps of a scenario and checks that they are consistent with each other. The functions are pure and
// private to lab/.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "lab/plan/scenario.h"

namespace loyal::lab {

// The TOML keys that specify what a scenario step does. Each [[step]] table has exactly one of them. Most are the fault
// commands of faults/order.h, and the rest exist only in the lab.
inline constexpr std::array<std::string_view, 17> step_keys{
    "fault",          "net",          "clock",     "disk",
    "pause",          "kill",         "restart",   "expect-restart-refused",
    "power-cut",      "heal",         "lose-disk", "save-disk",
    "roll-back-disk", "pause-holder", "ask",       "split",
    "replace"};

// Parses one scenario step from its TOML key and value. `scenario` may be incomplete, because only its cluster and
// workload are used.
[[nodiscard]] Result<Step> parse_step(std::string_view key, const std::string& value, const Scenario& scenario);
// Checks that the Byzantine behaviors in a step, and their arguments, are valid for the scenario. `clients` lists the
// client names that a behavior may refer to.
[[nodiscard]] Result<void> check_lies(const Step& step, const Scenario& scenario,
                                      const std::vector<std::string>& clients);
// Returns the names of all clients that the workload uses: the two load-generating clients, "default" and "lab", and
// each scripted client.
[[nodiscard]] std::vector<std::string> client_names_of(const Workload& workload);
// Checks the steps in time order: only a running replica can be killed, only a stopped one can be restarted, only a
// disk that was saved can be rolled back, and only network faults can name a replica after its replacement.
[[nodiscard]] Result<void> check_life(const std::vector<Step>& steps, const ClusterShape& cluster);

}  // namespace loyal::lab
