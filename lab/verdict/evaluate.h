// Evaluates the Record of a run against the expectations of its Scenario. It checks:
//  - agreement: correct replicas have equal state digests at equal heights;
//  - linearizability of each key's history;
//  - durability: every acknowledged write can be read at the end;
//  - exactly-once execution: each key changed as many times as writes to it were acknowledged;
//  - liveness, and the expected evidence of misbehavior.
// The code is the same for real and simulated runs. It is pure and thread-safe.
#pragma once

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

// A run with fewer completed operations before its faults is inconclusive.
inline constexpr std::uint64_t baseline_operations_min = 10;

// Checks the record of a run against the scenario's expectations and returns the verdict. To add the violations found
// to the run's timeline, also call violation_events().
[[nodiscard]] Verdict evaluate_run(const Scenario& scenario, const Record& record);
[[nodiscard]] std::vector<Event> violation_events(const Verdict& verdict, double end_s);

}  // namespace loyal::lab
