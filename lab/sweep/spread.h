// Summarizes one measurement of several runs.
#pragma once

#include <optional>
#include <vector>

namespace loyal::lab {

struct Spread {
    double min = 0, q1 = 0, median = 0, q3 = 0, max = 0;
};
// Returns the minimum, quartiles and maximum, or nullopt if `values` is empty. Quartiles are interpolated as in a
// spreadsheet (Hyndman and Fan's type 7).
[[nodiscard]] std::optional<Spread> spread_of(std::vector<double> values);

}  // namespace loyal::lab
