// The Byzantine behaviors as words for tab completion.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "cli/terminal/completed_words.h"
#include "faults/fault.h"

namespace loyal::cli {

// Completes `others` and the behaviors. A behavior that needs an argument is completed up to its "=".
[[nodiscard]] inline CLI::Validator completed_faults(std::vector<std::string> others = {}) {
    for (const faults::BehaviourInfo& each : faults::behaviours()) {
        const bool needs_argument =
            !each.argument.empty() && !each.argument.starts_with('[') && each.special != faults::Special::needs_keys;
        others.push_back(std::string(each.name) + (needs_argument ? "=" : ""));
    }
    return completed_words(others);
}

}  // namespace loyal::cli
