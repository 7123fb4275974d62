// The throughput and latency of a sweep's runs over time, in intervals of equal length.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lab/sweep/spread.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Throughput counts the operations that succeeded in an interval. The other measurements are of the requests that were
// due in it (lab/verdict/latency.h).
enum class Timed : std::uint8_t { ops_per_s, p50_ms, p99_ms, requests, unanswered };
inline constexpr std::array<std::string_view, 5> timed_names{"ops_per_s", "p50_ms", "p99_ms", "requests", "unanswered"};

struct RunInterval {
    std::array<std::optional<double>, timed_names.size()> values;  // An interval without requests has no latency.
    std::array<bool, timed_names.size()> is_lower_bound{};
};
struct TimelineInterval {
    double from_s = 0, to_s = 0;
    std::array<std::optional<Spread>, timed_names.size()> spreads = {};  // Over the runs that have a value.
    std::array<bool, timed_names.size()> is_lower_bound = {};            // True if it is one in any run.
    std::size_t latency_runs = 0;                                        // The number of runs that have a latency.
};
// The runs of one case of a sweep.
struct Timeline {
    std::string name, cluster, workload;
    std::map<double, std::vector<std::string>> steps = {};  // The descriptions of the scenario's steps, by their time.
    std::vector<TimelineInterval> intervals = {};
    std::size_t runs = 0, unsafe = 0;
};

// Returns the steps and the intervals of a scenario, without measurements.
[[nodiscard]] Timeline planned_timeline(const Scenario& scenario, double interval_s);
// Measures a run of the scenario `planned`. If a real run has postponed its faults, its times are moved back by as
// much, so that the steps of all runs coincide.
[[nodiscard]] std::vector<RunInterval> measure_intervals(const Scenario& planned, const Timeline& timeline,
                                                         const Run& run);
// Fills in the timeline's measurements from the results of measure_intervals().
void summarize_intervals(const std::vector<std::vector<RunInterval>>& runs, Timeline& timeline);

}  // namespace loyal::lab
