#include "lab/sweep/sweep.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <mutex>
#include <ranges>
#include <set>
#include <span>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/daemon/usable_cores.h"
#include "lab/plan/traitors.h"
#include "lab/report/sections.h"
#include "lab/report/text.h"
#include "lab/run/experiment.h"
#include "lab/run/placement.h"
#include "lab/sweep/figure.h"
#include "lab/verdict/measures.h"

namespace loyal::lab {

namespace {

constexpr std::size_t series_max = figure_series_max, sweep_runs_max = 1'000'000;
constexpr double intervals_usual = 60, intervals_max = 2'000, sweep_intervals_max = 5'000'000;

struct Line {  // a series before it is run
    std::vector<std::string> names;
    Edit edit;
};

std::vector<Line> each_with(const std::vector<Line>& lines, const Axis& axis, const std::string& prefix) {
    std::vector<Line> all;
    for (const Line& line : lines) {
        for (const std::string& value : axis.values) {
            all.push_back(line);
            all.back().names.push_back(prefix + value);
            all.back().edit.settings.push_back({axis.path, value});
        }
    }
    return all;
}

Result<std::vector<Line>> lines_of(const Scenario& scenario, const SweepOptions& options,
                                   const std::vector<Axis>& axes) {
    std::vector<Line> lines;
    for (const Scenario& variant : scenario.runs()) {
        lines.emplace_back();
        lines.back().edit.variant = lines.size() - 1;
        lines.back().edit.open_ended = true;
        if (!variant.variant.empty()) {
            lines.back().names = {variant.variant};
        }
    }
    if (!options.models.empty()) {
        lines = each_with(lines, {"cluster.fault_model", options.models}, "");
    }
    for (std::size_t i = 0; i < axes.size() && lines.size() <= series_max; ++i) {
        lines = each_with(lines, axes[i], axes[i].path + "=");
    }
    if (lines.size() > series_max) {
        return fail(Errc::invalid_argument, fmt::format("the variants, fault models and settings that are not on the x "
                                                        "axis combine to more than {} series; use fewer",
                                                        series_max));
    }
    return lines;
}

bool is_about_traitors(const Axis& axis) {
    return axis.path == traitor_count_path || axis.path == traitor_behavior_path;
}

// The settings of a sweep, by their role in its plot.
struct SweepAxes {
    Axis across{"", {""}};
    std::vector<Axis> others;
    std::vector<std::string> behaviors;  // Empty unless the sweep varies traitors.
};

Result<SweepAxes> axes_by_role(const std::vector<Axis>& all) {
    SweepAxes axes;
    const bool is_grid = makes_grid(all);
    std::set<std::string> paths;
    for (const Axis& axis : all) {
        if (!paths.insert(axis.path).second) {
            return fail(Errc::invalid_argument,
                        fmt::format("{} is varied twice; give all its values in one option", axis.path));
        }
        if (is_grid && axis.path == traitor_count_path) {
            axes.across = axis;
        } else if (is_grid && axis.path == traitor_behavior_path) {
            for (const std::string& value : axis.values) {
                std::ranges::copy(value == "all" ? built_in_behaviors() : std::vector{value},
                                  std::back_inserter(axes.behaviors));
            }
        } else {
            axes.others.push_back(axis);
        }
    }
    if (is_grid) {
        axes.behaviors = axes.behaviors.empty() ? built_in_behaviors() : axes.behaviors;
        axes.across = paths.contains(traitor_count_path) ? axes.across : Axis{traitor_count_path, {"0..f+1"}};
    } else if (const auto first = std::ranges::find_if_not(axes.others, is_about_traitors);
               first != axes.others.end()) {
        axes.across = *first;
        axes.others.erase(first);
    }
    return axes;
}

Runner runner_of(const SweepOptions& options) {
    return options.real ? Runner::processes : Runner::simulator;
}

bool is_stopped(const SweepOptions& options) {
    return options.stop != nullptr && *options.stop;
}

// Returns nullopt if the run was interrupted.
std::optional<SweepRun> measured(const std::vector<Scenario>& cases, const std::vector<Timeline>& timelines,
                                 std::size_t index, const SweepOptions& sweep) {
    SweepRun result;
    result.case_index = index % cases.size();
    RunOptions options;
    result.seed = options.seed = sweep.first_seed + index / cases.size();
    options.stop = sweep.stop;
    options.placement = sweep.placement;
    options.messages = false;
    const Result<Run> run = run_experiment(cases[result.case_index], runner_of(sweep), options);
    if (run ? run->record.unfinished : is_stopped(sweep)) {
        return std::nullopt;
    }
    result.result = run ? class_of(*run) : RunClass::unknown;
    result.failed = !run || (result.result == RunClass::unknown && !run->record.failures.empty());
    if (result.failed) {
        result.detail = run ? run->record.failures.front() : run.error().message;
        return result;
    }
    const Verdict& verdict = run->verdict;
    result.detail = verdict.violations.empty() ? "" : verdict.violations.front().text;
    result.trace_hash = verdict.trace_hash;
    result.operations = verdict.during.ok;
    result.unanswered = verdict.during.unanswered;
    result.actions = run->record.actions;
    result.by_kind = per_commit_by_kind(verdict);
    result.rate_limit = verdict.rate_limit;
    if (!timelines.empty()) {
        result.intervals = measure_intervals(cases[result.case_index], timelines[result.case_index], *run);
    }
    std::ranges::transform(measure_names, result.values.begin(),
                           [&verdict](std::string_view name) { return measure(verdict, name); });
    return result;
}

// Runs the cases seed by seed, so that an interrupted sweep has about the same number of runs for every point.
std::vector<std::optional<SweepRun>> measure_all(const std::vector<Scenario>& cases,
                                                 const std::vector<Timeline>& timelines, const SweepOptions& options) {
    std::vector<std::optional<SweepRun>> all(cases.size() * options.seeds);
    std::atomic<std::size_t> next{0};
    std::mutex progress_mutex;
    std::size_t done = 0;
    const auto work = [&] {
        for (std::size_t i = next++; i < all.size() && !is_stopped(options); i = next++) {
            all[i] = measured(cases, timelines, i, options);
            if (all[i] && options.progress) {
                const std::scoped_lock lock(progress_mutex);
                options.progress(++done, all.size());
            }
        }
    };
    if (options.progress) {
        options.progress(0, all.size());
    }
    // Real clusters that ran at the same time would distort each other's measurements.
    const std::size_t jobs = options.real ? 1 : options.jobs != 0 ? options.jobs : usable_cores();
    std::vector<std::jthread> helpers;
    for (std::size_t i = 1; i < jobs; ++i) {
        helpers.emplace_back(work);
    }
    work();
    helpers.clear();
    return all;
}

// A kind that a run lacks counts as 0 in that run.
PerCommitByKind medians_by_kind(const std::vector<const PerCommitByKind*>& runs) {
    PerCommitByKind medians;
    for (const PerCommitByKind* run : runs) {
        medians.insert(run->begin(), run->end());
    }
    for (auto& [kind, median] : medians) {
        for (double PerCommit::* field : {&PerCommit::messages, &PerCommit::bytes}) {
            std::vector<double> values;
            for (const PerCommitByKind* run : runs) {
                values.push_back(run->contains(kind) ? run->at(kind).*field : 0);
            }
            median.*field = spread_of(std::move(values))->median;
        }
    }
    return medians;
}

void summarise(const std::vector<std::optional<SweepRun>>& all, std::size_t index, std::size_t cases,
               SweepPoint& point) {
    std::array<std::vector<double>, measure_names.size()> values;
    std::vector<double> operations, actions;
    std::vector<const PerCommitByKind*> kinds;
    for (std::size_t i = index; i < all.size(); i += cases) {
        const std::optional<SweepRun>& run = all[i];
        if (!run) {
            continue;
        }
        ++point.runs;
        ++point.results.at(static_cast<std::size_t>(run->result));
        if (!run->failed) {
            operations.push_back(static_cast<double>(run->operations));
        }
        if (const auto total = total_actions(*run)) {
            actions.push_back(static_cast<double>(*total));
        }
        point.traitors.add(run->actions);
        point.unanswered += run->unanswered;
        if (!run->by_kind.empty()) {
            kinds.push_back(&run->by_kind);
        }
        point.rate_limit = point.rate_limit.empty() ? run->rate_limit : point.rate_limit;
        if (run->result >= RunClass::wrong && point.unsafe++ == 0) {
            point.first_unsafe_seed = run->seed;
        }
        for (std::size_t m = 0; m < values.size(); ++m) {
            if (run->values[m]) {
                values[m].push_back(*run->values[m]);
            }
        }
    }
    std::ranges::transform(values, point.measures.begin(), spread_of);
    point.operations = spread_of(std::move(operations));
    point.actions = spread_of(std::move(actions));
    point.by_kind = medians_by_kind(kinds);
}

// Describes the cluster of a series. A property that varies along the x-axis is given as a range.
std::string swept_cluster_text(std::span<const Scenario> points) {
    const auto range_of = [points](std::size_t consensus::Quorum::* field) {
        std::vector<std::size_t> values;
        for (const Scenario& point : points) {
            values.push_back(point.cluster.quorum().*field);
        }
        const auto [low, high] = std::ranges::minmax(values);
        return low == high ? std::to_string(low) : fmt::format("{} to {}", low, high);
    };
    const ClusterShape& first = points.front().cluster;
    const std::string size = "n = " + range_of(&consensus::Quorum::n);
    if (!std::ranges::all_of(points, [&first](const Scenario& point) {
            return point.cluster.fault_model == first.fault_model && point.cluster.store == first.store;
        })) {
        return size;
    }
    if (first.store == Store::last_write_wins) {
        return size + ", last-write-wins store";
    }
    return fmt::format("{}, f = {}, {} fault model", size, range_of(&consensus::Quorum::f),
                       first.fault_model == consensus::FaultModel::crash ? "crash" : "Byzantine");
}

// Returns the changes to the protocol, if all points of a series have the same ones. Otherwise the x-axis shows them.
std::string swept_protocol_text(std::span<const Scenario> points, bool simulated) {
    const std::string text = points.front().protocol_text(simulated);
    const auto is_same = [&](const Scenario& point) { return point.protocol_text(simulated) == text; };
    return !text.empty() && std::ranges::all_of(points, is_same) ? ", " + text : "";
}

std::string swept_model_name(const ClusterShape& cluster) {
    return cluster.fault_model == consensus::FaultModel::byzantine ? "byzantine"
           : cluster.crash_mode == config::CrashMode::stop         ? "crash-stop"
                                                                   : "crash-recovery";
}

// Describes a case. Its traitors are those of the settings, or else those of the scenario's own steps.
SweepCase case_of(const Scenario& scenario, const std::string& variant, const Edit& edit) {
    std::set<std::string> behaviors;
    for (const Step& step : scenario.steps) {
        if (const auto* lies = fault_of<faults::Lies>(step)) {
            for (const faults::Behaviour& behavior : lies->behaviours) {
                behaviors.insert(behavior.name);
            }
        }
    }
    const auto given = std::ranges::find(edit.settings, std::string(traitor_behavior_path), &Setting::path);
    const auto count = std::ranges::find(edit.settings, std::string(traitor_count_path), &Setting::path);
    const ClusterShape& cluster = scenario.cluster;
    return {variant,
            edit.settings,
            swept_model_name(cluster),
            given != edit.settings.end() ? given->value : fmt::format("{}", fmt::join(behaviors, " ")),
            cluster.replicas,
            cluster.quorum().f,
            count != edit.settings.end() ? traitor_counts(count->value, cluster).value().front()
                                         : scenario.traitors().size(),
            cluster.cpu};
}

// Builds and checks the scenario of every point, and then runs them.
class SweepPlan {
 public:
    SweepPlan(const std::string& text, const std::string& origin, const SweepOptions& options)
        : text_(text), origin_(origin), options_(options) {}

    [[nodiscard]] Result<Sweep> run() {
        const Scenario scenario = TRY(parse_scenario(text_, origin_));
        const SweepAxes axes = TRY(axes_by_role(options_.axes));
        const std::vector<Line> lines = TRY(lines_of(scenario, options_, axes.others));
        variants_ = scenario.runs();
        sweep_ = {scenario.name, scenario.title, axes.across.path, options_.seeds, options_.first_seed, false, {},
                  options_.real};
        for (const Line& line : lines) {
            TRY(axes.behaviors.empty() ? add_series(line, axes.across.values) : add_traitor_group(line, axes));
        }
        if (options_.over_time != SweepOptions::OverTime::no) {
            TRY(plan_timelines());
        }
        if (options_.placement != nullptr) {
            TRY(prepare_placement(*options_.placement, scenarios_, options_.stop));
        }
        std::vector<std::optional<SweepRun>> all = measure_all(scenarios_, sweep_.timelines, options_);
        auto index = case_of_point_.begin();
        for (SweepSeries& series : sweep_.series) {
            for (SweepPoint& point : series.points) {
                summarise(all, *index++, scenarios_.size(), point);
            }
        }
        for (std::optional<SweepRun>& each : all) {
            if (each) {
                sweep_.runs.push_back(std::move(*each));
            }
        }
        summarize_timelines();
        sweep_.unfinished = sweep_.runs.size() < all.size();
        return std::move(sweep_);
    }

 private:
    [[nodiscard]] std::string label_of(const std::string& variant, const std::vector<Setting>& settings) const {
        std::string label = variant.empty() ? sweep_.scenario : variant;
        for (const Setting& setting : settings) {
            label += fmt::format(", {}={}", setting.path, setting.value);
        }
        return label;
    }
    [[nodiscard]] std::string label_of(const Edit& edit) const {
        return label_of(variants_.at(edit.variant).variant, edit.settings);
    }

    [[nodiscard]] Result<void> plan_timelines() {
        if (options_.over_time == SweepOptions::OverTime::figure && scenarios_.size() > series_max) {
            return fail(
                Errc::invalid_argument,
                fmt::format("a plot over time has one line for each of the {} combinations of values, but at most "
                            "{} fit; use fewer values, or write only the CSV file",
                            scenarios_.size(), series_max));
        }
        double longest_s = 0;
        for (const Scenario& scenario : scenarios_) {
            longest_s = std::max(longest_s, scenario.times.total());
        }
        const double interval_s = options_.interval_s.value_or(round_step(longest_s / intervals_usual));
        const double most =
            std::min(intervals_max, sweep_intervals_max / static_cast<double>(scenarios_.size() * options_.seeds));
        if (longest_s / interval_s > most) {
            return fail(
                Errc::invalid_argument,
                fmt::format("a run would have {:.0f} intervals, but this sweep can keep only {:.0f} of each; use "
                            "a longer --interval",
                            longest_s / interval_s, std::floor(most)));
        }
        for (std::size_t i = 0; i < scenarios_.size(); ++i) {
            const std::span<const Scenario> one(&scenarios_[i], 1);
            Timeline& timeline = sweep_.timelines.emplace_back(planned_timeline(scenarios_[i], interval_s));
            timeline.name = label_of(sweep_.cases[i].variant, sweep_.cases[i].settings);
            timeline.cluster = swept_cluster_text(one) + swept_protocol_text(one, !options_.real);
            timeline.workload = workload_text(scenarios_[i]);
        }
        return {};
    }

    void summarize_timelines() {
        std::vector<std::vector<std::vector<RunInterval>>> by_case(sweep_.timelines.size());
        for (SweepRun& run : sweep_.runs) {
            if (!run.intervals.empty()) {
                by_case[run.case_index].push_back(std::exchange(run.intervals, {}));
                sweep_.timelines[run.case_index].unsafe += run.result >= RunClass::wrong ? 1 : 0;
            }
        }
        for (std::size_t i = 0; i < by_case.size(); ++i) {
            summarize_intervals(by_case[i], sweep_.timelines[i]);
        }
    }

    [[nodiscard]] Result<Scenario> scenario_of(const Edit& edit) const {
        auto scenario = edited_with_files(text_, edit).and_then([this](const std::string& text) {
            return parse_scenario(text, origin_);
        });
        const auto able =
            scenario.and_then([this](const Scenario& one) { return check_runner(one, runner_of(options_)); });
        if (!able) {
            const char* remedy = !scenario             ? ""
                                 : options_.real       ? "; omit --real"
                                 : scenario->runs_real ? "; add --real"
                                                       : "";
            return fail(Errc::invalid_argument, fmt::format("{}: {}{}", label_of(edit), able.error().message, remedy));
        }
        return scenario;
    }

    [[nodiscard]] Result<void> add_point(Edit edit, const std::string& value) {
        if (varies_traitors(sweep_) && value == "0") {
            std::erase_if(edit.settings, [](const Setting& each) { return each.path == traitor_behavior_path; });
        }
        if (!sweep_.path.empty()) {
            edit.settings.push_back({sweep_.path, value});
        }
        const auto [entry, is_new] = case_by_label_.try_emplace(label_of(edit), scenarios_.size());
        if (is_new) {
            Scenario scenario = TRY(scenario_of(edit));
            sweep_.cases.push_back(case_of(scenario, variants_.at(edit.variant).variant, edit));
            scenarios_.push_back(std::move(scenario));
        }
        if (scenarios_.size() * options_.seeds > sweep_runs_max) {
            return fail(
                Errc::invalid_argument,
                fmt::format("the sweep would need more than {} runs; use fewer values or seeds", sweep_runs_max));
        }
        case_of_point_.push_back(entry->second);
        SweepPoint& point = sweep_.series.back().points.emplace_back();
        point.value = value;
        point.beyond_model = varies_traitors(sweep_) &&
                             sweep_.cases[entry->second].traitors > scenarios_[entry->second].cluster.quorum().fb;
        return {};
    }

    [[nodiscard]] Result<void> add_series(const Line& line, const std::vector<std::string>& values) {
        SweepSeries& series = sweep_.series.emplace_back();
        series.row = series.name =
            line.names.empty() ? sweep_.scenario : fmt::format("{}", fmt::join(line.names, ", "));
        std::vector<Scenario> points;
        for (const std::string& value : values) {
            TRY(add_point(line.edit, value));
            points.push_back(scenarios_[case_of_point_.back()]);
        }
        series.cluster = swept_cluster_text(points) + swept_protocol_text(points, !options_.real);
        series.workload = workload_text(points.front());
        return {};
    }

    // Adds one series per behavior, for the cluster that `line` describes.
    [[nodiscard]] Result<void> add_traitor_group(const Line& line, const SweepAxes& axes) {
        const Scenario scenario = TRY(scenario_of(line.edit));
        const ClusterShape& cluster = scenario.cluster;
        std::set<std::size_t> counts;
        for (const std::string& value : axes.across.values) {
            const std::vector<std::size_t> more = TRY(traitor_counts(value, cluster));
            counts.insert(more.begin(), more.end());
        }
        std::vector<std::string> values;
        std::ranges::transform(counts, std::back_inserter(values),
                               [](std::size_t count) { return std::to_string(count); });
        std::vector<std::string> headings = {fmt::format("n = {}, f = {}", cluster.replicas, cluster.quorum().f),
                                             swept_model_name(cluster) + " model"};
        if (const std::string& variant = variants_.at(line.edit.variant).variant; !variant.empty()) {
            headings.push_back(variant);
        }
        for (const Setting& setting : line.edit.settings) {
            if (setting.path != "cluster.replicas" && setting.path != "cluster.fault_model") {
                headings.push_back(setting.path + "=" + setting.value);
            }
        }
        if (std::ranges::contains(sweep_.series, headings, &SweepSeries::group)) {
            return {};  // A value was given twice.
        }
        for (const Line& row : each_with({line}, {traitor_behavior_path, axes.behaviors}, "")) {
            TRY(add_series(row, values));
            sweep_.series.back().row = row.names.back();
            sweep_.series.back().group = headings;
        }
        return {};
    }

    const std::string &text_, &origin_;
    const SweepOptions& options_;
    Sweep sweep_;
    std::vector<Scenario> variants_;
    std::vector<Scenario> scenarios_;  // One per entry of Sweep::cases.
    std::map<std::string, std::size_t> case_by_label_;
    std::vector<std::size_t> case_of_point_;  // For the points of all series, in order.
};

}  // namespace

std::optional<std::uint64_t> total_actions(const SweepRun& run) {
    std::optional<std::uint64_t> total;
    for (const auto& [replica, count] : run.actions) {
        total = total.value_or(0) + count;
    }
    return total;
}

bool makes_grid(const std::vector<Axis>& axes) {
    return std::ranges::any_of(axes, is_about_traitors) && std::ranges::none_of(axes, is_rule_setting, &Axis::path);
}

bool varies_traitors(const Sweep& sweep) {
    return sweep.path == traitor_count_path;
}

std::vector<std::span<const SweepSeries>> groups_of(const Sweep& sweep) {
    const auto is_same_group = [](const SweepSeries& a, const SweepSeries& b) { return a.group == b.group; };
    return sweep.series | std::views::chunk_by(is_same_group) |
           std::ranges::to<std::vector<std::span<const SweepSeries>>>();
}

RunClass worst_result(const SweepPoint& point) {
    RunClass worst = RunClass::unknown;
    for (std::size_t i = 0; i < point.results.size(); ++i) {
        worst = point.results.at(i) > 0 ? static_cast<RunClass>(i) : worst;
    }
    return worst;
}

std::size_t measure_index(std::string_view name) {
    return static_cast<std::size_t>(std::ranges::find(measure_names, name) - measure_names.begin());
}

bool is_thin(const SweepPoint& point, std::size_t measure) {
    const std::string_view name = measure_names.at(measure);
    const int needed = name == "p99_ms" ? p99_samples_min : name == "p50_ms" ? p50_samples_min : 0;
    return point.measures.at(measure) && point.operations && point.operations->median < needed;
}

std::optional<Spread> spread_of(std::vector<double> values) {
    if (values.empty()) {
        return std::nullopt;
    }
    std::ranges::sort(values);
    const auto at = [&values](double share) {
        const double place = share * static_cast<double>(values.size() - 1);
        const auto below = static_cast<std::size_t>(place);
        return std::lerp(values[below], values[std::min(below + 1, values.size() - 1)],
                         place - static_cast<double>(below));
    };
    return Spread{values.front(), at(0.25), at(0.5), at(0.75), values.back()};
}

Result<Sweep> run_sweep(const std::string& text, const std::string& origin, const SweepOptions& options) {
    return SweepPlan(text, origin, options).run();
}

}  // namespace loyal::lab
