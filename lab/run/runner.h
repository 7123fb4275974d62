// Runs a scenario on real loyald processes. It creates a temporary cluster or attaches to one (lab_cluster.h), starts
// the clients, performs each step at its time, and returns the observations as a Record. It has cleaned up when it
// returns, even after an error.
//
// So that a busy machine does not change the verdict, the runner departs from the schedule in three cases:
//  - It postpones the fault phase until enough operations have completed to evaluate the run.
//  - If the scenario expects the cluster to recover, it extends the run until operations complete again.
//  - If the scenario expects a violation and its last fault is still active, it extends the run until one occurs,
//    for at most 30 s.
#pragma once

#include "base/result.h"
#include "lab/plan/scenario.h"
#include "lab/run/run.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

[[nodiscard]] Result<Record> run_on_processes(const Scenario& scenario, const RunOptions& options);
// Delays the scenario's fault phase so that it starts at the time `from_s`. The steps in and after that phase move with
// it. Does nothing if the phase already starts at or after that time.
// A run on real processes may start its fault phase later than planned. Calling this function with that run's
// Record::during_from_s makes the scenario match what actually happened.
void postpone_faults(Scenario& scenario, double from_s);

}  // namespace loyal::lab
