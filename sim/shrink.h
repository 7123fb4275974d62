// Reduces a failing scenario to a smaller one that still fails and is easier to debug: fewer faults, clients and
// operations, no geography or large values, and a more reliable network (delta debugging; Zeller and Hildebrandt,
// TSE'02).
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/world.h"

namespace loyal::sim {

// Describes how to cut down a seed's scenario. The fields correspond to the options of `loyal-sim run`.
struct Reduction {
    std::optional<std::vector<std::size_t>> keep;  // Indices of the planned faults to keep. Absent means all.
    std::optional<std::size_t> clients, operations, outstanding;
    bool calm_network = false;
    Mix mix;
    std::vector<std::string> rules_off;
    bool throttles = false;  // See RunOptions::throttles.

    [[nodiscard]] Scenario apply(std::uint64_t seed) const;
    [[nodiscard]] std::string command(std::uint64_t seed) const;
};

struct Shrunk {
    Reduction reduction;
    std::string failure;  // Failure message of the smallest failing scenario. Empty if the seed did not fail.
    std::size_t runs = 0;
};

// Runs a candidate in place of run_isolated(). It may edit the scenario, or report a pass to reject the candidate.
using Trial = std::function<RunResult(const Reduction&)>;

// Searches for a smaller version of the failing scenario of `seed` that still fails, using at most `runs_max` runs.
// Calls `on_step` each time it finds one.
[[nodiscard]] Shrunk shrink(std::uint64_t seed, const Reduction& from, std::size_t runs_max,
                            const std::function<void(const Reduction&, const std::string& failure)>& on_step = {},
                            const Trial& trial = {});

}  // namespace loyal::sim
