// Small synthetic run records, generated from a seed, for testing the code that processes the records of real runs.
#pragma once

#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Four replicas, 8 s, about 2000 operations. The primary, replica 0, equivocates from 1.5 s and is replaced at 2.3 s.
// Replica 2 holds the evidence.
[[nodiscard]] Run equivocating_primary();
// Three replicas that tolerate only crashes, with the same equivocating primary. Two replicas execute different blocks
// at height 57, and a read misses a write that was acknowledged before the read began.
[[nodiscard]] Run lie_among_crash_tolerant();
// Replica 0 dies at 2 s and is started again at 4 s; replicas 1 and 2 are cut off one after the other, again and again.
[[nodiscard]] Run crash_and_flapping();
// A run with no replicas and no data.
[[nodiscard]] Run empty_run();

}  // namespace loyal::lab
