// Computes throughput and write latency from the counters in two rounds of status responses, for the console's plots.
// The functions do no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cli/terminal/replica_numbers.h"
#include "consensus/quorum.h"
#include "health/reported_status.h"

namespace loyal::cli {

// Returns the median of the replicas' executed operations per second. `before` and `after` were taken
// `seconds` apart. Returns nullopt unless most of the reports are certain to be honest, so
// that the result always lies between two honest values.
[[nodiscard]] std::optional<double> operations_per_s(const consensus::Quorum& quorum,
                                                     const health::ReportedStatuses& before,
                                                     const health::ReportedStatuses& after, double seconds);

// Returns the mean time in ms that `primary` claims to have taken from receiving a write to sending the response.
// Returns nullopt if it received no write between the two rounds, or if its claim is implausible.
[[nodiscard]] std::optional<double> write_latency_ms(MemberNumber primary, const health::ReportedStatuses& before,
                                                     const health::ReportedStatuses& after);

}  // namespace loyal::cli
