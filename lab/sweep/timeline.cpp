#include "lab/sweep/timeline.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "lab/verdict/latency.h"

namespace loyal::lab {

namespace {

// Removes the error of sums of decimal fractions, so that a step at the start of an interval lies in that interval.
double whole_microseconds(double seconds) {
    return std::round(seconds * 1e6) / 1e6;
}

}  // namespace

Timeline planned_timeline(const Scenario& scenario, double interval_s) {
    Timeline timeline;
    for (const Step& step : scenario.steps) {
        if (scripted_operation_of(step) == nullptr) {
            timeline.steps[whole_microseconds(step.at_s)].push_back(step.text);
        }
    }
    const double total_s = whole_microseconds(scenario.times.total());
    double from_s = 0;
    while (from_s < total_s) {
        const double to_s = std::min(total_s, whole_microseconds(from_s + interval_s));
        timeline.intervals.push_back({from_s, to_s});
        from_s = to_s;
    }
    return timeline;
}

std::vector<RunInterval> measure_intervals(const Scenario& planned, const Timeline& timeline, const Run& run) {
    const double shift_s = run.scenario.times.before - planned.times.before;
    const std::vector<TimedRequest> requests = timed_requests(run.scenario, run.record);
    std::vector<double> successes_s;
    for (const Operation& operation : run.record.operations) {
        if (operation.status == Operation::Status::ok) {
            successes_s.push_back(run.record.seconds_at(operation.ret_ns));
        }
    }
    std::ranges::sort(successes_s);
    std::vector<RunInterval> measured;
    for (const TimelineInterval& interval : timeline.intervals) {
        const double from_s = interval.from_s + shift_s, to_s = interval.to_s + shift_s;
        const auto successes =
            std::ranges::lower_bound(successes_s, to_s) - std::ranges::lower_bound(successes_s, from_s);
        const Latency latency = latency_between(requests, from_s, to_s);
        const auto if_sampled = [&latency](double ms) {
            return latency.requests > 0 ? std::optional(ms) : std::nullopt;
        };
        measured.push_back({{static_cast<double>(successes) / whole_microseconds(to_s - from_s),
                             if_sampled(latency.p50_ms), if_sampled(latency.p99_ms),
                             static_cast<double>(latency.requests), static_cast<double>(latency.unanswered)},
                            {false, latency.is_lower_bound(latency.p50_ms), latency.is_lower_bound(latency.p99_ms)}});
    }
    return measured;
}

void summarize_intervals(const std::vector<std::vector<RunInterval>>& runs, Timeline& timeline) {
    timeline.runs = runs.size();
    for (std::size_t i = 0; i < timeline.intervals.size(); ++i) {
        TimelineInterval& interval = timeline.intervals[i];
        for (std::size_t m = 0; m < timed_names.size(); ++m) {
            std::vector<double> values;
            for (const std::vector<RunInterval>& run : runs) {
                if (const std::optional<double>& value = run[i].values.at(m)) {
                    values.push_back(*value);
                }
                interval.is_lower_bound.at(m) = interval.is_lower_bound.at(m) || run[i].is_lower_bound.at(m);
            }
            interval.latency_runs = m == std::to_underlying(Timed::p50_ms) ? values.size() : interval.latency_runs;
            interval.spreads.at(m) = spread_of(std::move(values));
        }
    }
}

}  // namespace loyal::lab
