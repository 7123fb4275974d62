// Looks up the performance metrics of a lab run by name, such as "p99_ms". A scenario can set bounds on these metrics
// in its [expect] table, and a parameter sweep plots them.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "lab/judge/verdict.h"

namespace loyal::lab {

// Returns the metric `name` of a run, or nullopt if the run completed no operation from which to compute it. Throughput
// and latency cover only the phase in which faults were active.
[[nodiscard]] std::optional<double> measure(const Verdict& verdict, std::string_view name);
// Returns the throughput before, during and after the faults, or nullopt for a phase that the run did not reach.
[[nodiscard]] std::array<std::optional<double>, 3> phase_rates(const Run& run);

}  // namespace loyal::lab
