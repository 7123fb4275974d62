// Chooses the charts, the axes and the notes of the two figures of a sweep (figure.h).
#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text/numbers.h"
#include "lab/report/text.h"
#include "lab/sweep/figure.h"

namespace loyal::lab {

namespace {

constexpr std::uint64_t quartile_seeds_min = 5;

const char* caption_of(std::string_view measure) {
    return measure == "ops_per_s"             ? "Throughput (operations/s)"
           : measure == "p50_ms"              ? "Median latency (ms)"
           : measure == "p99_ms"              ? "99th percentile latency (ms)"
           : measure == "longest_gap_s"       ? "Longest time without a response (s)"
           : measure == "view_changes"        ? "View changes per run"
           : measure == "messages_per_op"     ? "Messages per operation"
           : measure == "messages_per_commit" ? "Messages per commit"
           : measure == "bytes_per_commit"    ? "Bytes per commit"
           : measure == "cpu_ms_per_commit"   ? "CPU time per commit, busiest replica (ms)"
                                              : nullptr;
}

// Returns the caption of a measure's chart, or null if the sweep has no such chart.
const char* chart_caption(const Sweep& sweep, std::size_t measure) {
    const bool is_absent =
        measure_names.at(measure) == "cpu_ms_per_commit" &&
        std::ranges::none_of(sweep.runs, [measure](const SweepRun& run) { return run.values.at(measure).has_value(); });
    return is_absent ? nullptr : caption_of(measure_names.at(measure));
}

// Names a swept setting for readers: "step.2.drop" becomes "Drop probability in step 2".
std::string setting_label(const std::string& path) {
    static const std::map<std::string, std::string> labels{
        {"cluster.replicas", "Replicas, n"},
        {"traitors.count", "Traitors"},
        {"cluster.delay", "One-way message delay"},
        {"rule.delay", "Delay that the traitor adds"},
        {"rule.probability", "Probability that the traitor acts"},
        {"step.delay", "Added one-way delay"},
        {"step.jitter", "Added jitter"},
        {"step.drop", "Drop probability"},
        {"step.duplicate", "Duplication probability"},
        {"step.reorder", "Reordering probability"},
        {"step.rate", "Bandwidth limit (bytes/s)"},
        {"step.at", "Start time (s)"},
        {"step.offset", "Clock offset"},
        {"step.drift", "Clock drift"},
        {"step.slow", "Added sync latency"},
        {"step.slow-primary", "Proposal delay (share of the timeout)"},
        {"cluster.mbit", "Bandwidth per site (Mbit/s)"},
        {"workload.rate", "Offered load (operations/s)"},
        {"cluster.sign_us", "CPU time to sign (µs)"},
        {"cluster.verify_us", "CPU time to verify (µs)"},
        {"cluster.message_us", "CPU time per message (µs)"},
        {"cluster.byte_ns", "CPU time per byte (ns)"},
        {"cluster.block_us", "CPU time per block (µs)"},
        {"workload.reads", "Reads (%)"},
        {"workload.cas", "Compare-and-set (%)"},
        {"workload.deletes", "Deletes (%)"},
        {"workload.value_bytes", "Value size (bytes)"},
        {"times.before", "Time before the faults (s)"},
        {"times.during", "Fault phase (s)"},
        {"times.after", "Time after the faults (s)"}};
    const std::size_t first_dot = path.find('.');
    if (first_dot == std::string::npos) {
        return path;
    }
    const std::string table = path.substr(0, first_dot);
    const std::size_t digits_end = path.find_first_not_of("0123456789", first_dot + 1);
    const bool has_number = digits_end > first_dot + 1 && digits_end < path.size();
    std::string name = path.substr((has_number ? digits_end : first_dot) + 1);
    if (const auto known = labels.find(table + "." + name); known != labels.end()) {
        name = known->second;
    } else if (!name.empty() && !name.contains('.')) {
        name.resize(name.size() - (name.ends_with("_ms") ? 3 : 0));
        std::ranges::replace(name, '_', ' ');
        name = capitalized(name);
    }
    return has_number ? fmt::format("{} in {} {}", name, table, path.substr(first_dot + 1, digits_end - first_dot - 1))
                      : name;
}

// If the values are increasing numbers, the axis is linear and their unit moves into its label. Otherwise the values
// are evenly spaced categories.
void set_setting_axis(const Sweep& sweep, Figure& figure) {
    const std::vector<SweepPoint>& points = sweep.series.front().points;
    std::vector<double> numbers(points.size());
    std::string unit = sweep.path.ends_with("_ms") ? "ms" : "";
    bool is_linear = true;
    for (std::size_t i = 0; i < points.size(); ++i) {
        const auto [number, suffix] = parse_leading_number<double>(points[i].value);
        const std::string own_unit(suffix == "s" ? "ms" : suffix);
        numbers[i] = number.value_or(0) * (suffix == "s" ? 1'000 : 1);
        is_linear = is_linear && number && std::isfinite(numbers[i]) && (i == 0 || numbers[i] > numbers[i - 1]) &&
                    (unit.empty() || own_unit.empty() || own_unit == unit);
        unit = number && unit.empty() ? own_unit : unit;
    }
    const bool shows_unit = !unit.empty() && (is_linear || sweep.path.ends_with("_ms"));
    figure.axis_label = setting_label(sweep.path) + (shows_unit ? " (" + unit + ")" : "");
    const std::vector<std::string> texts = tick_texts(numbers);
    for (std::size_t i = 0; i < points.size(); ++i) {
        const double share = points.size() == 1 ? 0.5
                             : is_linear        ? (numbers[i] - numbers.front()) / (numbers.back() - numbers.front())
                                                : static_cast<double>(i) / static_cast<double>(points.size() - 1);
        figure.ticks.push_back({share, is_linear ? texts[i] : points[i].value});
    }
}

void add_setting_charts(const Sweep& sweep, Figure& figure) {
    set_setting_axis(sweep, figure);
    for (const SweepSeries& series : sweep.series) {
        FigureSeries& entry = figure.series.emplace_back(series.name, series.cluster);
        for (const SweepPoint& point : series.points) {
            entry.runs += point.runs;
            entry.unsafe += point.unsafe;
        }
    }
    for (std::size_t measure = 0; measure < measure_names.size(); ++measure) {
        const char* caption = chart_caption(sweep, measure);
        if (caption == nullptr) {
            continue;
        }
        Chart& chart = figure.charts.emplace_back(caption);
        chart.scale = measure_names.at(measure) == "view_changes" ? Chart::Scale::whole_numbers : Chart::Scale::linear;
        for (const SweepSeries& series : sweep.series) {
            std::vector<ChartPoint>& curve = chart.curves.emplace_back();
            for (const SweepPoint& point : series.points) {
                curve.push_back(
                    {figure.ticks.at(curve.size()).place, point.measures.at(measure), is_thin(point, measure)});
            }
        }
    }
}

Chart time_chart(const Sweep& sweep, Timed timed, double total_s) {
    const std::size_t measure = std::to_underlying(timed);
    Chart chart = timed == Timed::unanswered ? Chart{"Requests that never got a response", Chart::Scale::whole_numbers}
                  : timed == Timed::ops_per_s
                      ? Chart{caption_of(timed_names.at(measure))}
                      : Chart{caption_of(timed_names.at(measure)), Chart::Scale::logarithmic_if_wide};
    for (const Timeline& timeline : sweep.timelines) {
        std::vector<ChartPoint>& curve = chart.curves.emplace_back();
        for (const TimelineInterval& each : timeline.intervals) {
            curve.push_back({std::midpoint(each.from_s, each.to_s) / total_s, each.spreads.at(measure),
                             each.is_lower_bound.at(measure)});
        }
    }
    return chart;
}

// Numbers the times at which the scenarios have steps, and describes each in a note.
void add_step_marks(const Sweep& sweep, double total_s, Figure& figure) {
    constexpr std::size_t marks_described_max = 12;
    std::map<double, std::map<std::string, std::set<std::string>>> series_by_step;
    for (const Timeline& timeline : sweep.timelines) {
        for (const auto& [at_s, texts] : timeline.steps) {
            for (const std::string& text : texts) {
                series_by_step[at_s][text].insert(timeline.name);
            }
        }
    }
    for (const auto& [at_s, steps] : series_by_step) {
        figure.marks.push_back({at_s / total_s, fmt::format("({})", figure.marks.size() + 1)});
        std::vector<std::string> texts;
        for (const auto& [text, names] : steps) {
            texts.push_back(names.size() == sweep.timelines.size()
                                ? text
                                : fmt::format("{} (in {})", text, listed({names.begin(), names.end()})));
        }
        if (figure.marks.size() <= marks_described_max) {
            figure.notes.push_back(
                fmt::format("{} At {:g} s, {}.", figure.marks.back().text, at_s, fmt::join(texts, "; ")));
        }
    }
    if (figure.marks.size() > marks_described_max) {
        figure.notes.emplace_back("The CSV file of this figure describes the later steps.");
    }
}

std::string plot_title(const Sweep& sweep) {
    return sweep.title + (varies_traitors(sweep) ? ", with traitors" : "");
}

std::vector<std::string> traitor_notes(const Sweep& sweep) {
    return {
        "The traitors are the first primaries. To the right of a dashed line, there are more Byzantine replicas than "
        "the cluster tolerates, and \"safe\" means only that this behavior broke no guarantee in these runs. All "
        "behaviors "
        "share the runs without traitors. A replica is restarted once for the behaviors that need it.",
        fmt::format(
            "{} Bars count the responses that clients accepted in the fault phase, right or wrong, under the workload "
            "below; they do not show the cluster's capacity. A latency with ≥ includes requests that never ended. "
            "A line below a bar spans the quartiles. * marks a "
            "percentile of fewer than {} operations.",
            sweep.seeds == 1 ? fmt::format("Each cell is one run with seed {}.", sweep.first_seed)
                             : fmt::format("Each cell shows the worst result and the median figures of seeds {} to {}.",
                                           sweep.first_seed, sweep.first_seed + sweep.seeds - 1),
            p99_samples_min)};
}

std::string seeds_note(const Sweep& sweep) {
    return sweep.seeds == 1
               ? fmt::format("Each point is a single run with seed {}.", sweep.first_seed)
               : fmt::format(
                     "Lines show the median of {} runs (seeds {} to {}), and error bars span the first to the "
                     "third quartile{}.",
                     sweep.seeds, sweep.first_seed, sweep.first_seed + sweep.seeds - 1,
                     sweep.seeds < quartile_seeds_min ? ", which is unreliable with so few runs" : "");
}

std::vector<std::string> chart_notes(const Sweep& sweep) {
    std::vector<std::string> notes;
    if (const std::string thin = thin_samples_text(sweep); !thin.empty()) {
        notes.push_back("A hollow marker is a thin sample: " + thin);
    }
    notes.push_back(seeds_note(sweep) + " Throughput and latency are those of the fault phase.");
    return notes;
}

// Describes the workloads of the series or timelines `all`. `where` qualifies them.
template <class Named>
void add_workload_notes(const std::vector<Named>& all, std::string_view where, Figure& figure) {
    const std::string& first = all.front().workload;
    if (std::ranges::all_of(all, [&first](const Named& each) { return each.workload == first; })) {
        figure.notes.push_back(fmt::format("Workload{}: {}.", where, first));
    } else if (figure.series.empty()) {
        figure.notes.push_back(fmt::format("Workload of the first cluster: {}.", first));
    } else {
        for (const Named& each : all) {
            figure.notes.push_back(fmt::format("Workload of {}{}: {}.", each.name, where, each.workload));
        }
    }
}

void add_source_notes(const Sweep& sweep, const PlotSource& source, Figure& figure) {
    if (sweep.unfinished) {
        figure.notes.emplace_back("The sweep was interrupted, so the results cover only the completed runs.");
    }
    figure.notes.append_range(sweep_remarks(sweep));
    figure.notes.push_back(fmt::format("{} by LoyalKV {}: {}",
                                       sweep.real ? "Measured on real processes" : "Simulated in virtual time",
                                       source.version, source.command));
}

}  // namespace

Figure sweep_figure(const Sweep& sweep, const PlotSource& source) {
    Figure figure{plot_title(sweep)};
    if (!varies_traitors(sweep)) {
        add_setting_charts(sweep, figure);
    }
    figure.grid = grid_figure(sweep, setting_label(sweep.path));
    figure.notes = varies_traitors(sweep) ? traitor_notes(sweep) : chart_notes(sweep);
    add_workload_notes(sweep.series, sweep.path.starts_with("workload.") ? " at the first point" : "", figure);
    add_source_notes(sweep, source, figure);
    return figure;
}

Figure time_figure(const Sweep& sweep, const PlotSource& source) {
    Figure figure{
        .title = plot_title(sweep), .columns = 1, .chart_width = 960, .chart_height = 220, .axis_label = "Time (s)"};
    double total_s = 0;
    bool has_unanswered = false;
    for (const Timeline& timeline : sweep.timelines) {
        figure.series.push_back({timeline.name, timeline.cluster, timeline.runs, timeline.unsafe});
        total_s = std::max(total_s, timeline.intervals.back().to_s);
        for (const TimelineInterval& each : timeline.intervals) {
            has_unanswered =
                has_unanswered || each.spreads.at(std::to_underlying(Timed::unanswered)).value_or(Spread{}).max > 0;
        }
    }
    std::vector<double> times = {0};
    for (const double step = round_step(total_s / 12); times.back() + step <= total_s + 1e-9;) {
        times.push_back(step * static_cast<double>(times.size()));
    }
    for (std::string& text : tick_texts(times)) {
        figure.ticks.push_back({times[figure.ticks.size()] / total_s, std::move(text)});
    }
    for (const Timed timed : {Timed::ops_per_s, Timed::p50_ms, Timed::p99_ms, Timed::unanswered}) {
        if (timed != Timed::unanswered || has_unanswered) {
            figure.charts.push_back(time_chart(sweep, timed, total_s));
        }
    }
    add_step_marks(sweep, total_s, figure);
    figure.notes.push_back(fmt::format(
        "{} Each point covers {:g} s. Throughput counts the operations that succeeded in that interval. Latency is "
        "that of "
        "the requests that were due in it, however late they ended; of fewer than 100, the 99th percentile is the "
        "slowest.{}",
        seeds_note(sweep), sweep.timelines.front().intervals.front().to_s,
        has_unanswered ? " A hollow marker is a lower bound, because some of those requests never got a response."
                       : ""));
    add_workload_notes(sweep.timelines, "", figure);
    add_source_notes(sweep, source, figure);
    return figure;
}

}  // namespace loyal::lab
