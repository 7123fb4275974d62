// Changing a scenario as its author would: text in, text out, so that what was run can be saved and run again. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::lab {

// "timers.heartbeat_ms", "cluster.replicas", ...: a field of a table. "step.delay": the word delay=..., or a
// behaviour's argument, in every step that has it; "step.2.at": in the second step only, or a field of it.
struct Setting {
    std::string path, value;
};
struct Axis {
    std::string path;
    std::vector<std::string> values;
};
// "step.delay=0..200ms/25ms", "cluster.replicas=4,7"
[[nodiscard]] Result<Axis> parse_axis(std::string_view text);

struct AddedStep {
    double at_s = 0;
    std::string key, value;  // "kill", "0"
};

struct Edit {
    std::size_t variant = 0;  // the result is this one alone
    std::vector<Setting> settings;
    // The run is made long enough to show what comes of them.
    std::vector<AddedStep> steps;
    std::optional<std::uint64_t> seed;
    std::optional<double> total_s;     // at least
    std::vector<std::string> runners;  // empty: as they are
    std::vector<std::string> people;   // where the scenario has none
    // What was expected, and a lesson's words, hold no longer: only safety is expected.
    bool open_ended = false;
};
// `text` is one that parse_scenario takes. Whether the result is, only that tells.
[[nodiscard]] Result<std::string> edited(std::string_view text, const Edit& edit);

}  // namespace loyal::lab
