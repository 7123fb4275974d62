// What the player is given: lab/player/data.ts has the same as types. Times are milliseconds of the run. Bounded. Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "lab/judge/verdict.h"

namespace loyal::lab {

// A `Run`.
[[nodiscard]] nlohmann::ordered_json play_of(const Run& run);
// A `Chapter`: a scenario and its variants, without runs.
[[nodiscard]] nlohmann::ordered_json chapter_of(const Scenario& scenario);

}  // namespace loyal::lab
