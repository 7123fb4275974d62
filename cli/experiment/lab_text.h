// Formats the terminal output of `loyal lab`: the progress line of a running scenario and its verdict. These functions
// do no I/O.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/run/run.h"
#include "lab/verdict/verdict.h"

namespace loyal::cli {

// Returns the progress line of a running scenario, truncated to `width` characters. For example:
// "[####....]  40 %  during   180 ops/s  replica 0: byzantine equivocate".
[[nodiscard]] std::string live_line(const lab::Progress& progress, std::size_t width);
[[nodiscard]] std::string verdict_text(const lab::Run& run);
// Returns the name of the scenario's fault model, such as "byzantine" or "crash-stop".
[[nodiscard]] std::string model_text(const lab::Scenario& scenario);

}  // namespace loyal::cli
