// Formats the results of a sweep as a text table, CSV and JSON.
#include <algorithm>
#include <cmath>
#include <set>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/csv_cell.h"
#include "lab/report/text.h"
#include "lab/sweep/sweep.h"

namespace loyal::lab {

namespace {

// The order of CSV columns is fixed, so the measures after this many have their columns at the end of a row.
constexpr std::size_t leading_measures = 7;

template <class T>
std::span<const T> leading(const std::array<T, measure_names.size()>& all) {
    return std::span(all).first(leading_measures);
}
template <class T>
std::span<const T> trailing(const std::array<T, measure_names.size()>& all) {
    return std::span(all).subspan(leading_measures);
}

std::string spread_text(const std::optional<Spread>& spread) {
    if (!spread) {
        return "-";
    }
    const std::string low = number_text(spread->q1), high = number_text(spread->q3);
    return number_text(spread->median) + (low == high ? "" : fmt::format(" ({}..{})", low, high));
}

// Adds the marks of a lower bound and of a thin sample to the text of a measurement.
std::string marked(const std::string& text, const SweepPoint& point, std::size_t measure) {
    const char* bound = point.unanswered > 0 && is_latency(measure_names.at(measure)) ? ">=" : "";
    return bound + text + (is_thin(point, measure) ? "*" : "");
}

std::string csv_field(const std::string& label) {
    return csv_label(readable(label, label.size()));
}

std::string spread_csv(const std::optional<Spread>& of) {
    return of ? fmt::format(",{:.6g},{:.6g},{:.6g},{:.6g},{:.6g}", of->min, of->q1, of->median, of->q3, of->max)
              : ",,,,,";
}

std::string spread_headings(std::span<const std::string_view> names) {
    std::string text;
    for (const std::string_view name : names) {
        text += fmt::format(",{0}_min,{0}_q1,{0}_median,{0}_q3,{0}_max", name);
    }
    return text;
}

std::string spreads_csv(std::span<const std::optional<Spread>> spreads) {
    std::string text;
    for (const std::optional<Spread>& spread : spreads) {
        text += spread_csv(spread);
    }
    return text;
}

std::string values_csv(std::span<const std::optional<double>> values) {
    std::string text;
    for (const std::optional<double>& value : values) {
        text += value ? fmt::format(",{:.6g}", *value) : ",";
    }
    return text;
}

// Returns two cells such as "PROPOSE=3;VOTE=12", for the messages and for the bytes.
std::string kinds_csv(const PerCommitByKind& kinds) {
    std::vector<std::string> messages, bytes;
    for (const auto& [kind, each] : kinds) {
        messages.push_back(fmt::format("{}={:.6g}", kind, each.messages));
        bytes.push_back(fmt::format("{}={:.6g}", kind, each.bytes));
    }
    return fmt::format(",{},{}", csv_field(fmt::format("{}", fmt::join(messages, ";"))),
                       csv_field(fmt::format("{}", fmt::join(bytes, ";"))));
}

// Returns two cells: the total, and the count of each traitor, such as "0=12;1=0".
std::string actions_csv(const SweepRun& run) {
    std::vector<std::string> each;
    for (const auto& [replica, count] : run.actions) {
        each.push_back(fmt::format("{}={}", replica, count));
    }
    return fmt::format(",{},{}", each.empty() ? "" : std::to_string(*total_actions(run)), fmt::join(each, ";"));
}

nlohmann::ordered_json spread_json(const std::optional<Spread>& of) {
    if (!of) {
        return nullptr;
    }
    return {{"min", of->min}, {"q1", of->q1}, {"median", of->median}, {"q3", of->q3}, {"max", of->max}};
}

std::vector<std::string_view> thin_measures(const SweepPoint& point) {
    std::vector<std::string_view> names;
    for (std::size_t i = 0; i < measure_names.size(); ++i) {
        if (is_thin(point, i)) {
            names.push_back(measure_names.at(i));
        }
    }
    return names;
}

}  // namespace

std::string result_text(const SweepPoint& point) {
    if (point.runs == 0) {
        return "-";
    }
    const RunClass worst = worst_result(point);
    const std::size_t count = point.results.at(static_cast<std::size_t>(worst));
    return std::string(words_for(worst).name) + (count == point.runs ? "" : fmt::format(" {}/{}", count, point.runs)) +
           point.traitors.remark();
}

std::vector<std::vector<std::string>> grid_rows(std::span<const SweepSeries> group) {
    std::vector<std::vector<std::string>> rows = {{"behavior"}};
    for (const SweepPoint& point : group.front().points) {
        rows.back().push_back(point.value + (point.value == "1" ? " traitor" : " traitors"));
        rows.back().insert(rows.back().end(), {"ops/s", "p99 ms"});
    }
    for (const SweepSeries& series : group) {
        rows.push_back({series.row});
        for (const SweepPoint& point : series.points) {
            rows.back().push_back(result_text(point));
            for (const std::size_t measure : {measure_index("ops_per_s"), measure_index("p99_ms")}) {
                const std::optional<Spread>& spread = point.measures.at(measure);
                rows.back().push_back(spread ? marked(number_text(spread->median), point, measure) : "-");
            }
        }
    }
    return rows;
}

std::vector<std::vector<std::string>> sweep_rows(const Sweep& sweep) {
    std::vector<std::vector<std::string>> rows = {{"series", sweep.path, "unsafe"}};
    rows.front().insert(rows.front().end(), measure_names.begin(), measure_names.end());
    rows.front().emplace_back("result");
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            rows.push_back({series.name, point.value, fmt::format("{} of {}", point.unsafe, point.runs)});
            if (point.first_unsafe_seed) {
                rows.back().back() += fmt::format(" (seed {})", *point.first_unsafe_seed);
            }
            for (std::size_t i = 0; i < measure_names.size(); ++i) {
                rows.back().push_back(marked(spread_text(point.measures.at(i)), point, i));
            }
            rows.back().push_back(result_text(point));
        }
    }
    return rows;
}

std::string thin_samples_text(const Sweep& sweep) {
    std::optional<double> fewest;
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            if (!thin_measures(point).empty()) {
                fewest = std::min(fewest.value_or(point.operations->median), point.operations->median);
            }
        }
    }
    if (!fewest) {
        return "";
    }
    return fmt::format(
        "a 99th percentile based on fewer than {} operations per run, or a median based on fewer than {}. The smallest "
        "sample has {:.0f} operations; increase workload.clients or lengthen the fault phase.",
        p99_samples_min, p50_samples_min, std::floor(*fewest));
}

std::vector<std::string> sweep_remarks(const Sweep& sweep) {
    constexpr std::size_t limits_shown_max = 8;
    std::vector<std::string> remarks;
    std::size_t limited = 0, unanswered = 0;
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            unanswered += point.unanswered > 0 ? 1 : 0;
            if (!point.rate_limit.empty() && ++limited <= limits_shown_max) {
                const std::string place = sweep.path.empty() ? "" : fmt::format(", {}={}", sweep.path, point.value);
                remarks.push_back(fmt::format("{}{}: {}.", series.name, place, point.rate_limit));
            }
        }
    }
    if (limited > limits_shown_max) {
        remarks.push_back(
            fmt::format("The rate was also missed at {}.", counted(limited - limits_shown_max, "more point")));
    }
    if (unanswered > 0) {
        remarks.push_back(
            fmt::format("Some requests never ended at {}. They count with the time that they waited, so "
                        "the latency there is a lower bound.",
                        counted(unanswered, "point")));
    }
    std::set<std::string> cpus;
    for (const SweepCase& each : sweep.cases) {
        cpus.insert(cpu_text(each.cpu));
    }
    if (!sweep.real && !cpus.empty()) {
        remarks.push_back(
            fmt::format("CPU time is {}.", cpus.size() == 1 ? *cpus.begin() : "charged as the settings say"));
    }
    return remarks;
}

std::string sweep_csv(const Sweep& sweep) {
    std::string text = "series,setting,value,runs,unsafe,first_unsafe_seed";
    text += spread_headings(leading(measure_names));
    text += ",operations_min,operations_q1,operations_median,operations_q3,operations_max,thin";
    text += spread_headings(trailing(measure_names));
    text += ",messages_by_kind,bytes_by_kind,actions_min,actions_q1,actions_median,actions_q3,actions_max";
    text += ",never_acted,rate_limit,unanswered";
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            text += fmt::format("\n{},{},{},{},{},{}", csv_field(series.name), csv_field(sweep.path),
                                csv_field(point.value), point.runs, point.unsafe,
                                point.first_unsafe_seed ? std::to_string(*point.first_unsafe_seed) : "");
            text += spreads_csv(leading(point.measures));
            text += fmt::format("{},{}", spread_csv(point.operations), fmt::join(thin_measures(point), " "));
            text += spreads_csv(trailing(point.measures)) + kinds_csv(point.by_kind) + spread_csv(point.actions);
            text += fmt::format(",{},{},{}", point.traitors.idle, csv_field(point.rate_limit), point.unanswered);
        }
    }
    return text + "\n";
}

std::string timelines_csv(const Sweep& sweep) {
    std::string text = "series,from_s,to_s,runs,latency_runs" + spread_headings(timed_names) + ",lower_bound,steps\n";
    for (const Timeline& timeline : sweep.timelines) {
        for (const TimelineInterval& interval : timeline.intervals) {
            std::vector<std::string> bounds, steps;
            for (std::size_t i = 0; i < timed_names.size(); ++i) {
                if (interval.is_lower_bound.at(i)) {
                    bounds.emplace_back(timed_names.at(i));
                }
            }
            for (auto at = timeline.steps.lower_bound(interval.from_s); at != timeline.steps.lower_bound(interval.to_s);
                 ++at) {
                steps.append_range(at->second);
            }
            text += fmt::format("{},{},{},{},{}{},{},{}\n", csv_field(timeline.name), interval.from_s, interval.to_s,
                                timeline.runs, interval.latency_runs, spreads_csv(interval.spreads),
                                fmt::join(bounds, " "), csv_field(fmt::format("{}", fmt::join(steps, "; "))));
        }
    }
    return text;
}

std::string runs_csv(const Sweep& sweep, std::string_view version,
                     const std::function<std::string(const SweepRun&)>& replay) {
    std::string text = fmt::format(
        "scenario,variant,settings,fault_model,replicas,f,traitors,behavior,result,{},operations,detail,runner,seed,"
        "version,trace_hash,replay,{},messages_by_kind,bytes_by_kind,actions,actions_by_traitor,rate_limit,"
        "unanswered\n",
        fmt::join(leading(measure_names), ","), fmt::join(trailing(measure_names), ","));
    for (const SweepRun& run : sweep.runs) {
        const SweepCase& of = sweep.cases.at(run.case_index);
        std::string settings;
        for (const Setting& setting : of.settings) {
            settings += fmt::format("{}{}={}", settings.empty() ? "" : ";", setting.path, setting.value);
        }
        text += fmt::format("{},{},{},{},{},{},{},{},{}", csv_field(sweep.scenario), csv_field(of.variant),
                            csv_field(settings), of.fault_model, of.replicas, of.f, of.traitors, csv_field(of.behavior),
                            words_for(run.result).name);
        text += values_csv(leading(run.values));
        text += fmt::format(",{},{},{},{},{},{},{}", run.failed ? "" : std::to_string(run.operations),
                            csv_field(run.detail), sweep.real ? "real" : "sim", run.seed, version, run.trace_hash,
                            csv_quoted(replay(run)));
        text += values_csv(trailing(run.values)) + kinds_csv(run.by_kind) + actions_csv(run);
        text += fmt::format(",{},{}\n", csv_field(run.rate_limit), run.unanswered);
    }
    return text;
}

std::string sweep_json(const Sweep& sweep) {
    using Document = nlohmann::ordered_json;
    Document points = Document::array();
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            Document one = {
                {"series", series.name},
                {"value", point.value},
                {"runs", point.runs},
                {"unsafe", point.unsafe},
                {"first_unsafe_seed", point.first_unsafe_seed ? Document(*point.first_unsafe_seed) : Document()}};
            for (std::size_t i = 0; i < measure_names.size(); ++i) {
                one[std::string(measure_names.at(i))] = spread_json(point.measures.at(i));
            }
            one["operations"] = spread_json(point.operations);
            one["unanswered"] = point.unanswered;
            one["thin"] = thin_measures(point);
            for (std::size_t i = 0; i < run_classes.size(); ++i) {
                one["results"][std::string(run_classes.at(i).name)] = point.results.at(i);
            }
            one["by_kind"] = Document::object();
            for (const auto& [kind, each] : point.by_kind) {
                one["by_kind"][kind] = {{"messages", each.messages}, {"bytes", each.bytes}};
            }
            one["actions"] = spread_json(point.actions);
            one["never_acted"] = point.traitors.idle;
            one["rate_limit"] = point.rate_limit.empty() ? Document() : Document(point.rate_limit);
            points.push_back(std::move(one));
        }
    }
    const Document all = {{"scenario", sweep.scenario},     {"setting", sweep.path},          {"seeds", sweep.seeds},
                          {"first_seed", sweep.first_seed}, {"unfinished", sweep.unfinished}, {"points", points},
                          {"simulated", !sweep.real}};
    return all.dump(2, ' ', false, Document::error_handler_t::replace) + "\n";
}

}  // namespace loyal::lab
