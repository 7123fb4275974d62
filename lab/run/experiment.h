// One variant of a scenario from its start to its verdict, by whichever runner it needs.
#pragma once

#include "base/result.h"
#include "lab/judge/verdict.h"
#include "lab/run/run.h"

namespace loyal::lab {

enum class Runner : std::uint8_t { processes, simulator };

// Errc::invalid_argument: this runner cannot do it; what to do instead. Starts nothing.
[[nodiscard]] Result<void> check_runner(const Scenario& scenario, Runner runner);
[[nodiscard]] Result<Run> run_experiment(const Scenario& scenario, Runner runner, const RunOptions& options);
// With the verdict, its findings among the events, and of the messages those that are worth keeping.
[[nodiscard]] Run judged(const Scenario& scenario, Record record);
// Stands for a variant that was not run.
[[nodiscard]] Run not_run(const Scenario& scenario, std::uint64_t seed, const std::string& why);

}  // namespace loyal::lab
