// Renders the report of a lab run as one self-contained page (report.html) that works offline. The page starts with the
// interactive player. It then shows a timeline with one lane per replica, throughput and latency, the evidence, the
// location of each violation, and a narrative of the run. The same runs always produce the same bytes. The functions
// are pure and thread-safe.
#pragma once

#include <string>
#include <vector>

#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Renders all variants of a scenario on one page: a comparison table, followed by each run. `runs` must not be empty.
// Keys, values and other data are escaped, so they may contain any bytes.
// The page size is bounded however long the run was. Time series are reduced to a few hundred points, keeping their
// peaks. Long lists are truncated, with a note of how many entries were omitted.
[[nodiscard]] std::string render_report(const std::vector<Run>& runs);

}  // namespace loyal::lab
