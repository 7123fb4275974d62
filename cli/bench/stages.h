// Implements `loyal bench --stages`, which breaks down write latency by processing stage. It compares the stage timers
// that the replicas report (replica/stage_times.h) before and after the run.
#pragma once

#include <string>

#include "cli/terminal/output.h"
#include "health/reported_status.h"

namespace loyal::cli {

// Returns a JSON array that shows how long each replica spent in each stage of processing a write. `before` and `after`
// are the replicas' status responses from the start and the end of the benchmark.
// Each element has the form {"id", "role", STAGE: {"count", "mean_ms"}, ...}, where STAGE is a name such as "received"
// or "checked". Stages without samples and replicas that reported no status are omitted.
[[nodiscard]] Json stages_between(const health::ReportedStatuses& before, const health::ReportedStatuses& after);
// Formats the result of stages_between() as a table with one row per replica.
[[nodiscard]] std::string stages_text(const Json& stages);

}  // namespace loyal::cli
