// Reduces a Record to JSON of bounded size, which is the only input of the report's chart scripts. Times are seconds
// since the start of the run. The functions are pure.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

inline constexpr std::size_t buckets_max = 160;  // Maximum number of points in a time series.
// Maximum number of segments in one replica's row of the timeline chart.
inline constexpr std::size_t segments_max = 240;
inline constexpr std::size_t marks_max = 200;      // Maximum number of entries in the event list.
inline constexpr std::size_t operations_max = 12;  // Maximum number of operations in the chart of one violation.
inline constexpr std::size_t violations_max = 4;   // Maximum number of violations shown per property.

// The events that are shown as numbered marks in the timeline chart and explained in the list of events. Numbers start
// at 1 and follow time order.
struct Marks {
    std::vector<Event> shown;
    // Number of less important events that were omitted to keep the event list within its size limit.
    std::size_t left_out = 0;
};
// Returns the marks to draw on the timeline chart for a run's events and evidence. The start of a scenario phase gets
// no mark.
[[nodiscard]] Marks marks_of(const Record& record);

// Returns the data of the timeline chart: a lane per replica, fault intervals, time series, event marks, the longest
// gap in service and the recovery time.
[[nodiscard]] nlohmann::ordered_json timeline_model(const Record& record, const Scenario& scenario,
                                                    const Verdict& verdict);
// Returns the violations that the report shows: the first few of each property, in their original order.
[[nodiscard]] std::vector<const Violation*> violations_shown(const Verdict& verdict);
// Returns a JSON array with the chart data for each violation that the report shows. An entry lists the client
// operations involved, with their times and results. It is null if the violation involves no operations.
[[nodiscard]] nlohmann::ordered_json histories_model(const Record& record, const Verdict& verdict);

// ---- Time helpers that both the report's charts and its text use
// Returns the end of the time axis: the end of the measurements, which a simulated run may outlast by far.
[[nodiscard]] double end_of(const Record& record, const Scenario& scenario);

}  // namespace loyal::lab
