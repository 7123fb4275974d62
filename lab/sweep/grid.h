// Draws the results of a sweep as a grid with one cell per point.
#pragma once

#include <string>

#include "lab/sweep/sweep.h"

namespace loyal::lab {

struct GridFigure {
    std::string elements;  // SVG elements that fill an area of `width` by `height`.
    double width = 0, height = 0;
};
// Returns the grid and its legend. A sweep over traitors has too many series for line charts, so its throughput and
// latency are drawn as bars beside the grid. `axis_label` describes the columns.
[[nodiscard]] GridFigure grid_figure(const Sweep& sweep, const std::string& axis_label);

// The CSS classes that the grid uses in addition to those of the charts.
inline constexpr const char* grid_style = R"(
.small{font-size:12px}.ink{fill:#1c2330}.inverse{fill:#fff;font-weight:bold}.track{fill:#f3f4f6}.bar{fill:#b9d4ea}
.safe{fill:#cdebdc}.unknown{fill:#d9dbe0}.stalled{fill:#f7cf6b}.wrong{fill:#7b4ea3}.forked{fill:#b3122f}
.limit{stroke:#1c2330;stroke-width:1.5;stroke-dasharray:4 3}.quartiles{stroke:#0072b2;stroke-width:2}
)";

}  // namespace loyal::lab
