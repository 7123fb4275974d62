// Runs a lab scenario in the simulator. The consensus core, node, log, state machine and client session are the
// production code, running on a simulated network, clock and disk in virtual time. A seed gives the same Record on
// every machine, much faster than a real run. Threads, sockets and real disks are not exercised.
#pragma once

#include "base/result.h"
#include "lab/plan/scenario.h"
#include "lab/run/run.h"
#include "lab/run/sim_plan.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// Runs the scenario. Fails with Errc::invalid_argument if it needs real processes (see sim_plan.h).
[[nodiscard]] Result<Record> run_in_simulator(const Scenario& scenario, const RunOptions& options);
// Runs a plan that the simulator generated, up to the first failed check. `scenario` only describes it.
[[nodiscard]] Record record_generated_run(const Scenario& scenario, const SimPlan& plan);

}  // namespace loyal::lab
