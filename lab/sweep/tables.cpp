// Formats the results of a sweep as a text table, CSV and JSON.
#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/csv_cell.h"
#include "lab/report/text.h"
#include "lab/sweep/sweep.h"

namespace loyal::lab {

namespace {

std::string spread_text(const std::optional<Spread>& spread) {
    if (!spread) {
        return "-";
    }
    const std::string low = number_text(spread->q1), high = number_text(spread->q3);
    return number_text(spread->median) + (low == high ? "" : fmt::format(" ({}..{})", low, high));
}

std::string csv_field(const std::string& label) {
    return csv_label(readable(label, label.size()));
}

std::string spread_csv(const std::optional<Spread>& of) {
    return of ? fmt::format(",{:.6g},{:.6g},{:.6g},{:.6g},{:.6g}", of->min, of->q1, of->median, of->q3, of->max)
              : ",,,,,";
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
    return std::string(words_for(worst).name) + (count == point.runs ? "" : fmt::format(" {}/{}", count, point.runs));
}

std::vector<std::vector<std::string>> grid_rows(std::span<const SweepSeries> group) {
    std::vector<std::vector<std::string>> rows = {{"behavior"}};
    for (const SweepPoint& point : group.front().points) {
        rows.back().push_back(point.value + (point.value == "1" ? " traitor" : " traitors"));
    }
    for (const SweepSeries& series : group) {
        rows.push_back({series.row});
        std::ranges::transform(series.points, std::back_inserter(rows.back()), result_text);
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
                rows.back().push_back(spread_text(point.measures.at(i)) + (is_thin(point, i) ? "*" : ""));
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

std::string sweep_csv(const Sweep& sweep) {
    std::string text = "series,setting,value,runs,unsafe,first_unsafe_seed";
    for (const std::string_view name : measure_names) {
        text += fmt::format(",{0}_min,{0}_q1,{0}_median,{0}_q3,{0}_max", name);
    }
    text += ",operations_min,operations_q1,operations_median,operations_q3,operations_max,thin";
    for (const SweepSeries& series : sweep.series) {
        for (const SweepPoint& point : series.points) {
            text += fmt::format("\n{},{},{},{},{},{}", csv_field(series.name), csv_field(sweep.path),
                                csv_field(point.value), point.runs, point.unsafe,
                                point.first_unsafe_seed ? std::to_string(*point.first_unsafe_seed) : "");
            for (const auto& of : point.measures) {
                text += spread_csv(of);
            }
            text += fmt::format("{},{}", spread_csv(point.operations), fmt::join(thin_measures(point), " "));
        }
    }
    return text + "\n";
}

std::string runs_csv(const Sweep& sweep, std::string_view version,
                     const std::function<std::string(const SweepRun&)>& replay) {
    std::string text = fmt::format(
        "scenario,variant,settings,fault_model,replicas,f,traitors,behavior,result,{},operations,detail,runner,seed,"
        "version,trace_hash,replay\n",
        fmt::join(measure_names, ","));
    for (const SweepRun& run : sweep.runs) {
        const SweepCase& of = sweep.cases.at(run.case_index);
        std::string settings;
        for (const Setting& setting : of.settings) {
            settings += fmt::format("{}{}={}", settings.empty() ? "" : ";", setting.path, setting.value);
        }
        text += fmt::format("{},{},{},{},{},{},{},{},{}", csv_field(sweep.scenario), csv_field(of.variant),
                            csv_field(settings), of.fault_model, of.replicas, of.f, of.traitors, csv_field(of.behavior),
                            words_for(run.result).name);
        for (const std::optional<double>& value : run.values) {
            text += value ? fmt::format(",{:.6g}", *value) : ",";
        }
        text += fmt::format(",{},{},{},{},{},{},{}\n", run.failed ? "" : std::to_string(run.operations),
                            csv_field(run.detail), sweep.real ? "real" : "sim", run.seed, version, run.trace_hash,
                            csv_quoted(replay(run)));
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
            one["thin"] = thin_measures(point);
            for (std::size_t i = 0; i < run_classes.size(); ++i) {
                one["results"][std::string(run_classes.at(i).name)] = point.results.at(i);
            }
            points.push_back(std::move(one));
        }
    }
    const Document all = {{"scenario", sweep.scenario},     {"setting", sweep.path},          {"seeds", sweep.seeds},
                          {"first_seed", sweep.first_seed}, {"unfinished", sweep.unfinished}, {"points", points},
                          {"simulated", !sweep.real}};
    return all.dump(2, ' ', false, Document::error_handler_t::replace) + "\n";
}

}  // namespace loyal::lab
