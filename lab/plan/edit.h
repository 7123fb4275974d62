// Edits the TOML text of a lab scenario, for parameter sweeps and the interactive web page. The result is text again,
// so that the edited scenario can be saved and rerun. Only edited_with_files() reads files.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace loyal::lab {

// One value to override in a scenario file. The path selects what to set, in one of five forms:
// - "cluster.replicas" sets the field `replicas` of the table [cluster], and likewise for other tables.
// - "step.delay" sets the value of `delay` in every step that uses it, as an argument or as a Byzantine behavior.
// - "step.2.at" sets the field or argument `at` of the second step only, and "step.2.fault" its whole fault.
// - "traitors.count" and "traitors.behavior" add Byzantine replicas (see traitors.h).
// - "rule.delay" sets `delay` in every rule of a traitor file that has it, and "rule.2.delay" in the second rule only.
struct Setting {
    std::string path, value;
};
[[nodiscard]] inline bool is_rule_setting(std::string_view path) {
    return path.starts_with("rule.");
}
struct Axis {
    std::string path;
    std::vector<std::string> values;
};
// Parses one axis of a parameter sweep: a setting and the values to try. Examples are "cluster.replicas=4,7" (a list)
// and "step.delay=0..200ms/25ms" (a range with a step size). A list that has a semicolon is split only at semicolons.
[[nodiscard]] Result<Axis> parse_axis(std::string_view text);

struct AddedStep {
    double at_s = 0;
    std::string key, value;  // The step's TOML key and value, such as "kill" and "0".
};

struct Edit {
    // Selects which of the scenario's variants to keep, by index. The edit removes all other variants.
    std::size_t variant = 0;
    std::vector<Setting> settings;
    // Steps to add to the scenario. The run is made longer if that is needed to show their effect.
    std::vector<AddedStep> steps;
    std::optional<std::uint64_t> seed;
    std::optional<double> total_s;  // If set, the edit makes the run last at least this many seconds.
    // Where the scenario may run (on real processes, in the simulator, or both). If empty, the scenario's own list is
    // kept.
    std::vector<std::string> runners;
    std::vector<std::string> people;  // Names of scripted clients to add if the scenario has none.
    // If true, removes the scenario's narration and expected results. The run then only has to satisfy the safety
    // properties.
    bool open_ended = false;
};
// Returns `text` with the edit applied. `text` must be a valid scenario. The result may be invalid, so check it with
// parse_scenario().
[[nodiscard]] Result<std::string> edited(std::string_view text, const Edit& edit);
// Returns `text`, which must be a valid scenario, with this seed. Unlike edited(), it keeps comments and variants.
[[nodiscard]] std::string with_seed(std::string text, std::uint64_t seed);
// Like edited(), but the settings can name traitor files, which it embeds. Never call it for a web request.
[[nodiscard]] Result<std::string> edited_with_files(std::string_view text, Edit edit);

}  // namespace loyal::lab
