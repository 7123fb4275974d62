// Computes the time intervals in which a replica had a fault (Byzantine behavior, or a network, clock, disk or process
// fault), for the report's timeline. The sources are the replica's status samples and the scenario's steps. The
// functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

struct FaultStrip {
    double from_s = 0, to_s = 0;
    std::string text;
    bool lie = false;  // True for Byzantine behavior, false for a fault of the replica's environment.
    friend bool operator==(const FaultStrip&, const FaultStrip&) = default;
};
// Maximum number of fault intervals drawn for one replica. If there are more, adjacent intervals are merged.
inline constexpr std::size_t strips_max = 120;

// Returns the fault intervals of one replica, sorted by start time.
[[nodiscard]] std::vector<FaultStrip> fault_strips(const Record& record, const Scenario& scenario,
                                                   std::uint16_t replica, double end_s);
// Returns the sorted times of all events of the given kind that affect `replica`. Events that are not tied to any one
// replica are included.
[[nodiscard]] std::vector<double> times_of(const Record& record, Event::Kind kind,
                                           std::optional<std::uint16_t> replica);
// Estimates when a replica's status changed. Status is only sampled periodically, so all that is known is that the
// change happened between the samples at `before_s` and `seen_s`.
// `times` holds the times of events that could have caused the change. The function returns the first such time between
// the two samples, or `seen_s` if there is none.
[[nodiscard]] double changed_at(const std::vector<double>& times, double before_s, double seen_s);
// Returns the time of the scenario's last step, or the start of the fault phase if that is later.
[[nodiscard]] double last_step_s(const Record& record, const Scenario& scenario);

}  // namespace loyal::lab
