// Derives a whole Scenario from a seed. The generator chooses the cluster and its workload, and then calls the files
// that add one kind of fault each, such as planner.h and host_faults.h.
#pragma once

#include <cstdint>

#include "sim/scenario.h"

namespace loyal::sim {

// `mix` must have passed check_mix().
[[nodiscard]] Scenario make_scenario(std::uint64_t seed, const Mix& mix = {});

}  // namespace loyal::sim
