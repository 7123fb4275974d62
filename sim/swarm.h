// Swarm: runs many seeds in parallel worker processes. If a run aborts (on an assertion in the code under test) or
// hangs, only its worker is lost, and the seed is reported as failed. The report of an abort includes the end of the
// worker's standard error.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/world.h"

namespace loyal::sim {

using EditScenario = std::function<void(Scenario&)>;  // Modifies a scenario after it is generated.

// A run that needs more CPU time than this is taken to loop, and fails. Waiting for a CPU does not count.
inline constexpr std::chrono::seconds seed_cpu_time_default{120};

struct SwarmOptions {
    std::uint64_t first = 1;
    std::uint64_t seeds = 1'000;
    std::size_t jobs = 1;
    // No seed but the first starts after this time. Those that have started finish, so the seeds that ran have no gap.
    std::optional<std::chrono::steady_clock::time_point> deadline;
    std::chrono::milliseconds seed_cpu_time_max = seed_cpu_time_default;
    std::size_t failures_max = 0;  // Number of failed seeds after which no more are run. If 0, all seeds are run.
    // If true, the seeds below a failed one still run, so that the first failure does not depend on `jobs`.
    bool finds_lowest = false;
    std::function<bool()> stops;  // If set, it is polled at least twice a second, and true ends the swarm.
    bool only_unsafe = false;     // If true, a seed that only stalls or hangs is not listed or counted as a failure.
    Mix mix;
    EditScenario edit;
    bool go_on = false;      // If true, a run continues after a failed check (see RunOptions::go_on).
    bool throttles = false;  // See RunOptions::throttles.
    // With MixKind::rounds: if true, some seeds continue the schedules that reached rare states (see rounds/guide.h).
    bool guided = true;
    // Called with the result of each run, not necessarily in seed order.
    std::function<void(std::uint64_t seed, const RunResult&)> on_run;
};

struct SwarmFailure {
    std::uint64_t seed = 0;
    std::string reason;
    std::vector<std::uint32_t> prefix = {};  // The Mix::prefix that a guided swarm gave this seed. A replay needs it.
    bool is_wasteful = false;                // See RunNumbers::wasteful.
};

struct SwarmReport {
    std::uint64_t ran = 0;
    std::vector<SwarmFailure> failures;  // The seeds that failed, each with the reason, in ascending order.
    // The combined statistics of all runs. Most fields are sums. The highest view, the recovery time and the latency of
    // the slowest operation are maxima.
    RunNumbers totals;
    std::size_t states = 0;  // With MixKind::rounds: the number of different abstract states that the runs reached.
};

// Runs the seeds and returns the results. Calls `progress` periodically with the results so far.
[[nodiscard]] SwarmReport run_swarm(const SwarmOptions& options,
                                    const std::function<void(const SwarmReport&)>& progress = {});

// Returns how many of `seeds` runs may have a needless view change or too much traffic.
[[nodiscard]] std::size_t waste_budget(std::uint64_t seeds);
// Removes the wasteful seeds from the report's failures and returns them, unless they exceed the budget.
[[nodiscard]] std::vector<SwarmFailure> take_budgeted(SwarmReport& report);

// Runs one scenario in a child process, so that an abort or an endless loop is returned as an ordinary failure.
[[nodiscard]] RunResult run_isolated(const Scenario& scenario, bool throttles = false);

}  // namespace loyal::sim
