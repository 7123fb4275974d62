// Sweep: runs one scenario for every combination of the given setting values, with many seeds each.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/plan/edit.h"
#include "lab/plan/scenario.h"
#include "lab/sweep/timeline.h"
#include "lab/verdict/measures.h"
#include "lab/verdict/run_class.h"

namespace loyal::lab {

struct Placement;

struct SweepOptions {
    // The scenario settings to vary, each with the values to try. The first setting is plotted on the x-axis of the
    // charts. Each combination of values of the other settings becomes a separate data series. In a grid (see
    // makes_grid()), the number of traitors is the x-axis. It defaults to 0..f+1, and their behavior to "all".
    std::vector<Axis> axes;
    // Fault models to compare. If empty, the scenario's model is used.
    std::vector<std::string> models;
    std::uint64_t seeds = 20, first_seed = 1;
    std::size_t jobs = 0;  // Number of threads; 0 means one per core.
    const std::atomic<bool>* stop = nullptr;
    // Called at the start and after each run, by one thread at a time.
    std::function<void(std::size_t done, std::size_t runs)> progress;
    bool real = false;               // If true, the runs use real processes, one run at a time.
    Placement* placement = nullptr;  // If set, the real processes run on other hosts.
    // Whether to fill in Sweep::timelines. A figure can show fewer of them than a table.
    enum class OverTime : std::uint8_t { no, table, figure } over_time = OverTime::no;
    std::optional<double> interval_s;  // By default, a round length that gives the longest run at most 60 intervals.
};

// Returns true if a setting is about traitors (plan/traitors.h), and none varies a parameter of their traitor file.
[[nodiscard]] bool makes_grid(const std::vector<Axis>& axes);

struct SweepPoint {
    std::string value;                 // The value of the swept setting (the chart's x-axis) at this point.
    std::size_t runs = 0, unsafe = 0;  // Number of finished runs, and how many of them violated safety.
    std::optional<std::uint64_t> first_unsafe_seed;
    std::array<std::optional<Spread>, measure_names.size()> measures;
    // Successful operations per run in the fault phase. With too few of them, a latency percentile is thin.
    std::optional<Spread> operations;
    std::array<std::size_t, run_classes.size()> results{};  // Number of runs in each RunClass.
    bool beyond_model = false;           // True if the sweep added more traitors than the cluster tolerates.
    std::optional<Spread> actions = {};  // Of all traitors together. Absent if no run had one.
    IdleTraitors traitors = {};
    PerCommitByKind by_kind = {};  // The medians.
    std::string rate_limit = {};   // Verdict::rate_limit of the first run that has one.
    std::uint64_t unanswered = 0;  // The sum over the runs.
};
[[nodiscard]] RunClass worst_result(const SweepPoint& point);
// Returns the name of the worst result, and its share if the runs differ, such as "forked 2/5". It adds
// "never acted" if a traitor did not act.
[[nodiscard]] std::string result_text(const SweepPoint& point);
[[nodiscard]] std::size_t measure_index(std::string_view name);  // Returns its index in `measure_names`.
// The numbers of samples below which a latency percentile is marked as unreliable.
inline constexpr int p50_samples_min = 20, p99_samples_min = 100;
// Returns true if the metric with this index in `measure_names` is a percentile, and the point's median run has too few
// operations to estimate it.
[[nodiscard]] bool is_thin(const SweepPoint& point, std::size_t measure);
struct SweepSeries {
    // The label of this data series: its scenario variant, its fault model, and the values of the settings that are not
    // on the x-axis.
    std::string name;
    std::vector<SweepPoint> points;
    std::string cluster = {};   // Describes the cluster, such as "n = 4, f = 1, Byzantine fault model".
    std::string workload = {};  // Describes the workload at the first point.
    // The place of the series in the grid: the label of its row, and the headings above its columns.
    std::string row = {};
    std::vector<std::string> group = {};
};
// One combination of settings, which is run once per seed. Points without traitors share one for all behaviors.
struct SweepCase {
    std::string variant;
    std::vector<Setting> settings;
    std::string fault_model, behavior;
    std::size_t replicas = 0, f = 0, traitors = 0;
    sim::CpuCosts cpu = {};
};
struct SweepRun {
    std::size_t case_index = 0;
    std::uint64_t seed = 0, operations = 0;
    RunClass result = RunClass::unknown;
    bool failed = false;  // True if the experiment itself did not work.
    std::array<std::optional<double>, measure_names.size()> values;
    std::string detail, trace_hash;  // `detail` describes the violation or failure behind the result.
    std::map<std::uint16_t, std::uint64_t> actions = {};  // See Record::actions.
    PerCommitByKind by_kind = {};
    std::string rate_limit = {};
    std::uint64_t unanswered = 0;             // The requests that were due in the fault phase and never ended.
    std::vector<RunInterval> intervals = {};  // Moved into Sweep::timelines when the sweep ends.
};
// Returns the number of actions of all traitors together, or nullopt if the run had no traitor.
[[nodiscard]] std::optional<std::uint64_t> total_actions(const SweepRun& run);
struct Sweep {
    std::string scenario, title, path;  // The scenario's name and title, and the path of the setting on the x-axis.
    std::uint64_t seeds = 0, first_seed = 0;
    bool unfinished = false;
    std::vector<SweepSeries> series;
    bool real = false;
    std::vector<SweepCase> cases = {};
    std::vector<SweepRun> runs = {};       // The finished runs.
    std::vector<Timeline> timelines = {};  // One per case, with SweepOptions::over_time.
};
[[nodiscard]] bool varies_traitors(const Sweep& sweep);
// Splits the series into groups with the same headings. The series of a group have the same values on the x-axis.
[[nodiscard]] std::vector<std::span<const SweepSeries>> groups_of(const Sweep& sweep);

// Runs the scenario `text` for every combination of setting values. If any combination makes the scenario invalid,
// fails with Errc::invalid_argument before running anything.
[[nodiscard]] Result<Sweep> run_sweep(const std::string& text, const std::string& origin, const SweepOptions& options);

// ---- Pure functions that format a sweep's results (implemented in tables.cpp)
// Returns the sweep's results as table rows, the first of which is the heading. Each metric is shown as its median over
// the seeds, with the quartiles if they differ, and with an asterisk if its sample is thin.
[[nodiscard]] std::vector<std::vector<std::string>> sweep_rows(const Sweep& sweep);
// Returns the grid of one group as table rows, the first of which is the heading. Each result is followed by the
// medians of the throughput and of the 99th percentile latency.
[[nodiscard]] std::vector<std::vector<std::string>> grid_rows(std::span<const SweepSeries> group);
// Returns one CSV row per point.
[[nodiscard]] std::string sweep_csv(const Sweep& sweep);
// Returns one CSV row per timeline and interval.
[[nodiscard]] std::string timelines_csv(const Sweep& sweep);
// Returns one CSV row per run. `replay` returns the command that repeats a run.
[[nodiscard]] std::string runs_csv(const Sweep& sweep, std::string_view version,
                                   const std::function<std::string(const SweepRun&)>& replay);
[[nodiscard]] std::string sweep_json(const Sweep& sweep);
// Returns the definition of a thin sample, worded to follow "Thin sample: ", or an empty string if none is.
[[nodiscard]] std::string thin_samples_text(const Sweep& sweep);
// Returns the remarks that belong below the results: whether CPU time was charged, and where a rate was not delivered.
[[nodiscard]] std::vector<std::string> sweep_remarks(const Sweep& sweep);

}  // namespace loyal::lab
