// Sweep: one scenario in the simulator, for every value of some of its settings and for many seeds.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/plan/edit.h"
#include "lab/plan/scenario.h"

namespace loyal::lab {

struct SweepOptions {
    std::vector<Axis> axes;           // the first is drawn from left to right; the others make series
    std::vector<std::string> models;  // byzantine, crash; empty: the scenario's
    std::uint64_t seeds = 20, first_seed = 1;
    std::size_t jobs = 0;  // threads; 0: one a core
    const std::atomic<bool>* stop = nullptr;
    std::function<void(double share)> progress;
};

struct Spread {
    double min = 0, q1 = 0, median = 0, q3 = 0, max = 0;
};
// Quartiles lie between two values as in a spreadsheet (Hyndman and Fan's type 7). Absent: of no values.
[[nodiscard]] std::optional<Spread> spread_of(std::vector<double> values);

struct SweepPoint {
    std::string value;                 // of the first axis
    std::size_t runs = 0, unsafe = 0;  // those that were finished; in so many of them safety broke
    std::optional<std::uint64_t> first_unsafe_seed;
    std::array<std::optional<Spread>, measure_names.size()> measures;
};
struct SweepSeries {
    std::string name;  // variant, model, further settings
    std::vector<SweepPoint> points;
};
struct Sweep {
    std::string scenario, title, path;  // of the first axis
    std::uint64_t seeds = 0, first_seed = 0;
    bool unfinished = false;
    std::vector<SweepSeries> series;
};

// Errc::invalid_argument: one of the scenarios that it would run makes no sense; nothing was run then.
[[nodiscard]] Result<Sweep> run_sweep(const std::string& text, const std::string& origin, const SweepOptions& options);

// ---- tables.cpp, plot.cpp; pure
// Medians, and quartiles where they differ; the first row is the heading.
[[nodiscard]] std::vector<std::vector<std::string>> sweep_rows(const Sweep& sweep);
[[nodiscard]] std::string sweep_csv(const Sweep& sweep);
[[nodiscard]] std::string sweep_json(const Sweep& sweep);
// A page without a script, for screen and paper. `command` stands below it.
[[nodiscard]] std::string sweep_plot(const Sweep& sweep, const std::string& command);

}  // namespace loyal::lab
