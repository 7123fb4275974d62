// Exercise: a scenario in which one safety rule is switched off, and the student has to cause a safety violation
// (docs/experiments/exercises.md). The types are plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace loyal::lab {

struct Exercise {
    std::string goal;
    std::vector<std::string> hints;  // The player reveals them one at a time.
    // The conditions of the goal, which the player checks.
    std::string violates;  // The name of the property that must be violated first. If it is empty, any will do.
    std::uint64_t traitors_max = 0;
    bool writes_need_lock = false;
};

}  // namespace loyal::lab
