// Runs one variant of a scenario, on real processes or in the simulator, and evaluates the result.
#pragma once

#include "base/result.h"
#include "lab/run/run.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

enum class Runner : std::uint8_t { processes, simulator };

// Checks, without starting anything, that `runner` can run the scenario. Fails with Errc::invalid_argument if it
// cannot.
[[nodiscard]] Result<void> check_runner(const Scenario& scenario, Runner runner);
[[nodiscard]] Result<Run> run_experiment(const Scenario& scenario, Runner runner, const RunOptions& options);
// Checks the record of a run against the scenario, and returns a Run with the scenario, the record and the verdict. It
// also prepares the record for the report, by adding violations to its timeline and dropping uninteresting messages.
[[nodiscard]] Run make_evaluated_run(const Scenario& scenario, Record record);
// Returns a placeholder Run for a variant that was not run.
[[nodiscard]] Run not_run(const Scenario& scenario, std::uint64_t seed, const std::string& why);

}  // namespace loyal::lab
