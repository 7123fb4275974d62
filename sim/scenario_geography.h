// The parts of scenario generation that concern distance and bandwidth. Only make_scenario() uses them.
#pragma once

#include "sim/scenario.h"

namespace loyal::sim {

// Moves an otherwise complete scenario to a geography, if `mix` and the seed call for one. It scales the duration of
// the run and its liveness bounds to match.
void add_geography(Scenario& scenario, const Mix& mix);

// Returns the scenario of MixKind::load. `mix` must have passed check_mix().
[[nodiscard]] Scenario make_load_scenario(std::uint64_t seed, const Mix& mix);

}  // namespace loyal::sim
