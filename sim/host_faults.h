// Adds faults of the hosts' surroundings to generated scenarios: connections that go silent, disks that are all
// slow or stall together, and wall clocks that are set at random.
#pragma once

#include "sim/scenario.h"

namespace loyal::sim {

// Adds these faults to some ordinary scenarios, and turns on rule W4 wherever it can act. Call it after
// add_geography().
void add_host_faults(Scenario& scenario, const Mix& mix);

// Sets any wall clocks to wrong times, briefly or for long enough that replicas step (H6), and stretches the other
// faults over that time. All wall clocks are correct when the faults end.
void add_clock_errors(Scenario& s);

// Returns the time within which rule W4 replaces the connections that a planned fault makes silent, or 0 if the fault
// is of another kind.
[[nodiscard]] TimeUs silence_max_us(const Scenario& scenario, const PlannedFault& planned);

}  // namespace loyal::sim
