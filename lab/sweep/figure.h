// Figure: line charts with error bars, a legend and notes, drawn as an SVG document or as an HTML page. The series
// differ in color, dash pattern and marker shape, so that a figure can be printed in grayscale.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lab/sweep/grid.h"
#include "lab/sweep/sweep.h"

namespace loyal::lab {

inline constexpr std::size_t figure_series_max = 8;

// A labeled position on the x-axis, from 0 at its left end to 1 at its right end.
struct ChartLabel {
    double place = 0;
    std::string text;
};
struct ChartPoint {
    double place = 0;
    std::optional<Spread> spread;  // Where it is absent, the line has a gap.
    bool is_hollow = false;
};
struct Chart {
    // A logarithmic axis is used only if the values span more than a factor of 30.
    enum class Scale : std::uint8_t { linear, whole_numbers, logarithmic_if_wide };

    std::string caption;
    Scale scale = Scale::linear;
    std::vector<std::vector<ChartPoint>> curves = {};  // One per series.
};

struct FigureSeries {
    std::string name, cluster;
    std::size_t runs = 0, unsafe = 0;
};
struct Figure {
    std::string title;
    std::size_t columns = 3;
    double chart_width = 440, chart_height = 270;
    // All charts have the same x-axis. Each mark is a vertical line.
    std::string axis_label = {};
    std::vector<ChartLabel> ticks = {}, marks = {};
    std::vector<FigureSeries> series = {};
    std::vector<Chart> charts = {};
    GridFigure grid = {};  // Drawn below the charts, unless it is empty.
    std::vector<std::string> notes = {};
};

// Formats the numbers of one axis alike: without exponents, and with as many decimals as any of them needs.
[[nodiscard]] std::vector<std::string> tick_texts(const std::vector<double>& numbers);

// The page needs no script and can be printed.
[[nodiscard]] std::string figure_html(const Figure& figure);
[[nodiscard]] std::string figure_svg(const Figure& figure);

// ---- The figures of a sweep (plot.cpp)
// What a reader needs to reproduce a figure. It is printed below the charts.
struct PlotSource {
    std::string command, version;
};
// Plots each measurement against the swept setting, or only the grid if the sweep varies traitors.
[[nodiscard]] Figure sweep_figure(const Sweep& sweep, const PlotSource& source);
// Plots throughput and latency over time, with one line per case. Requires SweepOptions::over_time.
[[nodiscard]] Figure time_figure(const Sweep& sweep, const PlotSource& source);

}  // namespace loyal::lab
