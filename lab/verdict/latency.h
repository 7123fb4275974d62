// The latency of a run's requests, for the verdict and for every chart over time.
//
// A request counts in the period in which it was due, however late it ends, and its latency starts at that time. A
// stall therefore weighs on the period that caused it, and also on the requests that could not be sent during it.
#pragma once

#include <cstdint>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

struct TimedRequest {
    double due_s = 0;
    double ms = 0;  // For an unanswered request, the time until the client or the run gave up on it.
    bool is_answered = true;
};
// Returns the requests of a run, sorted by due time. It includes those that timed out, and those that a fixed rate
// made due but that were never sent. It omits those that were refused.
[[nodiscard]] std::vector<TimedRequest> timed_requests(const Scenario& scenario, const Record& record);

struct Latency {
    // The figures are 0 if there was no request. They are lower bounds from `unanswered_min_ms` up.
    double p50_ms = 0, p99_ms = 0, max_ms = 0;
    std::uint64_t requests = 0, unanswered = 0;  // `requests` includes the unanswered ones.
    double unanswered_min_ms = 0;

    // Returns true if one of the figures above would be higher had the unanswered requests been awaited.
    [[nodiscard]] bool is_lower_bound(double ms) const { return unanswered > 0 && ms >= unanswered_min_ms; }
};
// Returns the latency of the requests that were due in [from_s, to_s). `requests` is a result of timed_requests().
[[nodiscard]] Latency latency_between(const std::vector<TimedRequest>& requests, double from_s, double to_s);

}  // namespace loyal::lab
