// Converts runs and scenarios to the JSON that the web player reads; lab/player/data.ts declares the matching types.
// Times are milliseconds since the start of the run. The output has a bounded size, and the functions are pure.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Converts a message to the TypeScript type `Message`.
[[nodiscard]] nlohmann::ordered_json played_message(const Message& message);
// Converts a run to JSON for the web player that replays it. The JSON matches the TypeScript type `Run`.
[[nodiscard]] nlohmann::ordered_json play_of(const Run& run);
// Converts a scenario and its variants to JSON for the web player, without any run results. The JSON matches the
// TypeScript type `Chapter`.
[[nodiscard]] nlohmann::ordered_json chapter_of(const Scenario& scenario);

}  // namespace loyal::lab
