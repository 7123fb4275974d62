// What a step changes, as facts of a Record: the same for every runner. Pure.
#pragma once

#include <vector>

#include "lab/judge/record.h"
#include "lab/plan/scenario.h"

namespace loyal::lab {

// `chosen`: who a role (the primary, a backup) turned out to be. Deaths and starts are events, and people tell of their
// errands themselves.
[[nodiscard]] std::vector<Fact> facts_of(const Step& step, std::uint16_t chosen, std::uint16_t replicas, double at_s);

// With who took part, how many decide, and when faults are in force.
[[nodiscard]] Record record_for(const Scenario& scenario, std::uint64_t seed);

}  // namespace loyal::lab
