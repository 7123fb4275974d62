// The parts of scenario generation that concern distance and bandwidth.
#pragma once

#include "sim/scenario.h"

namespace loyal::sim {

// Moves an otherwise complete scenario to a geography, if `mix` and the seed call for one. It scales the duration of
// the run and its liveness bounds to match.
void add_geography(Scenario& scenario, const Mix& mix);

// Returns how long a request may be pending on a working network with at most f faulty replicas. `s` must have a
// geography.
[[nodiscard]] TimeUs request_wait_max(const Scenario& s);
// Returns the scenario of MixKind::load. `mix` must have passed check_mix().
[[nodiscard]] Scenario make_load_scenario(std::uint64_t seed, const Mix& mix);

}  // namespace loyal::sim
