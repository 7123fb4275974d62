// Exercise: a scenario in which one safety rule is switched off, and the student has to cause a safety violation
// (docs/experiments/exercises.md). The types are plain values.
#pragma once

#include <string>
#include <vector>

namespace loyal::lab {

struct Exercise {
    std::string goal;
    std::vector<std::string> hints;  // The player reveals them one at a time.
};

}  // namespace loyal::lab
