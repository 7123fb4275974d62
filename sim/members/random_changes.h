// A seed's changes of members, keys and settings, among crashes, pauses, partitions and storms. In each epoch one
// member at most is faulty for good: it lies, has a twin, is dead, or loses its disk; whoever replaces a liar or twins
// may lie or have a twin as well.
#pragma once

#include "sim/world.h"

namespace loyal::sim {

[[nodiscard]] RunResult run_random_changes(const Scenario& scenario, const RunOptions& options);

}  // namespace loyal::sim
