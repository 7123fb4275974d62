#include "lab/sweep/grid.h"

#include <algorithm>
#include <cmath>
#include <span>

#include <fmt/format.h>

#include "lab/report/text.h"

namespace loyal::lab {

namespace {

constexpr double grid_row = 19, grid_letter = 7, grid_bar_width = 42, grid_block_gap = 8, grid_panel_gap = 14;
constexpr double grid_width_max = 1'420, grid_key_width = 58;
constexpr double grid_bound_width = 58;  // A bar whose text can be a lower bound, such as "≥3000*".
constexpr std::size_t grid_label_bytes_max = 60;

double label_width(std::string_view text) {
    return grid_letter * static_cast<double>(std::min(text.size(), grid_label_bytes_max));
}

// Adjacent columns of one group of series.
struct GridBlock {
    std::span<const SweepSeries> rows;
    std::size_t first = 0, columns = 0;
};

struct GridPanel {
    const char* caption = "";
    double cell_width = 0;
    std::optional<std::size_t> measure = {};  // An index into measure_names, or nullopt for the panel of results.
    double highest = 0;
};

class GridPainter {
 public:
    GridPainter(const Sweep& sweep, const std::string& axis_label) : sweep_(sweep), axis_label_(axis_label) {
        double cell_width = label_width("stalled");
        labels_width_ = label_width(axis_label);
        for (const SweepSeries& series : sweep.series) {
            labels_width_ = std::max(labels_width_, 1.1 * label_width(series.row));
            for (const std::string& heading : series.group) {
                cell_width_min_ = std::max(cell_width_min_,
                                           std::ceil(label_width(heading) / static_cast<double>(series.points.size())));
            }
            for (const SweepPoint& point : series.points) {
                cell_width = std::max({cell_width, label_width(point.value), label_width(result_text(point))});
            }
        }
        labels_width_ += grid_panel_gap;
        panels_.push_back({"Result", std::max(cell_width + grid_letter, cell_width_min_)});
        if (varies_traitors(sweep)) {
            add_bars("Throughput (operations/s)", "ops_per_s");
            add_bars("99th percentile latency (ms)", "p99_ms");
        }
    }

    // Blocks are placed side by side, and those that do not fit continue in another band below.
    [[nodiscard]] GridFigure paint() {
        legend();
        double column_width = 0;
        for (const GridPanel& panel : panels_) {
            column_width += panel.cell_width;
        }
        const auto fit = static_cast<std::size_t>(std::max(1.0, (grid_width_max - labels_width_) / column_width));
        std::vector<GridBlock> blocks;
        std::size_t used = 0;
        for (const std::span<const SweepSeries> group : groups_of(sweep_)) {
            const std::size_t all = group.front().points.size();
            for (std::size_t first = 0; first < all; first += fit) {
                const std::size_t columns = std::min(fit, all - first);
                if (used + columns > fit) {
                    band(blocks);
                    blocks.clear();
                    used = 0;
                }
                blocks.push_back({group, first, columns});
                used += columns;
            }
        }
        band(blocks);
        return figure_;
    }

 private:
    void add_bars(const char* caption, std::string_view name) {
        const auto index = measure_index(name);
        GridPanel panel{caption, std::max(grid_bar_width, cell_width_min_), index, 1};
        for (const SweepSeries& series : sweep_.series) {
            for (const SweepPoint& point : series.points) {
                panel.highest = std::max(panel.highest, point.measures.at(index).value_or(Spread{}).q3);
                if (point.unanswered > 0 && is_latency(name)) {
                    panel.cell_width = std::max(panel.cell_width, grid_bound_width);
                }
            }
        }
        panels_.push_back(panel);
    }

    // In these functions, `y` is the top of a row.
    void write(double x, double y, std::string_view style, std::string_view text) {
        figure_.elements += fmt::format("<text x=\"{:.0f}\" y=\"{:.0f}\" class=\"{}\">{}</text>\n", x, y + 13, style,
                                        html(text, grid_label_bytes_max));
    }
    void box(double x, double y, double width, std::string_view style) {
        figure_.elements += fmt::format(R"(<rect x="{:.0f}" y="{:.0f}" width="{:.0f}" height="{}" class="{}"/>)", x, y,
                                        width, grid_row - 2, style);
    }
    void badge(double x, double y, double width, RunClass result, std::string_view text) {
        box(x, y, width, words_for(result).name);
        write(x + width / 2, y, result >= RunClass::wrong ? "x small inverse" : "x small ink", text);
    }

    void legend() {
        constexpr double entry_width = 440;
        std::size_t shown = 0;
        for (std::size_t i = 0; i < run_classes.size(); ++i) {
            const auto result = static_cast<RunClass>(i);
            if (result != RunClass::unknown || std::ranges::contains(sweep_.runs, result, &SweepRun::result)) {
                const bool starts_line = shown++ % 2 == 0;
                figure_.height += starts_line ? grid_row + 2 : 0;
                const double x = starts_line ? 0 : entry_width, y = figure_.height - grid_row;
                badge(x, y, grid_key_width, result, words_for(result).name);
                write(x + grid_key_width + grid_letter, y, "legend", words_for(result).meaning);
            }
        }
        figure_.width = 2 * entry_width;
    }

    void band(const std::vector<GridBlock>& blocks) {
        const std::span<const SweepSeries> rows = blocks.front().rows;
        const double caption_y = figure_.height + grid_panel_gap;
        const double top = caption_y + grid_row * static_cast<double>(2 + rows.front().group.size()) + 2;
        write(labels_width_ - grid_block_gap, top - grid_row, "y small", axis_label_);
        figure_.height = top;
        for (const SweepSeries& series : rows) {
            write(labels_width_ - grid_block_gap, figure_.height, "y ink", series.row);
            figure_.height += grid_row;
        }
        double x = labels_width_;
        for (const GridPanel& panel : panels_) {
            write(x, caption_y, "caption", panel.caption);
            const double caption_end = x + 1.3 * label_width(panel.caption);
            for (const GridBlock& each : blocks) {
                x += block(panel, each, x, top) + grid_block_gap;
            }
            x = std::max(x, caption_end);
            figure_.width = std::max(figure_.width, std::ceil(x));
            x += grid_panel_gap;
        }
    }

    // Draws a block with its headings above `top`, and returns its width.
    double block(const GridPanel& panel, const GridBlock& part, double left, double top) {
        const SweepSeries& head = part.rows.front();
        const double step = panel.cell_width, width = step * static_cast<double>(part.columns);
        for (std::size_t i = 0; i < head.group.size(); ++i) {
            write(left + width / 2, top - grid_row * static_cast<double>(head.group.size() + 1 - i), "x small ink",
                  head.group[i]);
        }
        for (std::size_t i = part.first; i < part.first + part.columns; ++i) {
            const double x = std::round(left) + step * static_cast<double>(i - part.first);
            write(x + step / 2 - 1, top - grid_row, "x small", head.points[i].value);
            double y = top;
            for (const SweepSeries& series : part.rows) {
                cell(panel, series.points.at(i), x, y, step - 2);
                y += grid_row;
            }
            if (head.points[i].beyond_model && (i == part.first || !head.points[i - 1].beyond_model)) {
                figure_.elements += fmt::format(R"(<path class="limit" d="M{} {}V{}"/>)", x - 1, top - grid_row, y);
            }
        }
        return width;
    }

    void cell(const GridPanel& panel, const SweepPoint& point, double x, double y, double width) {
        if (!panel.measure && point.runs > 0) {
            badge(x, y, width, worst_result(point), result_text(point));
            return;
        }
        box(x, y, width, "track");
        std::string text = "–";
        if (const auto spread = panel.measure ? point.measures.at(*panel.measure) : std::nullopt) {
            const double value = spread->median;
            box(x, y, width * value / panel.highest, "bar");
            if (spread->q3 > spread->q1) {
                figure_.elements += fmt::format(R"(<path class="quartiles" d="M{:.1f} {}H{:.1f}"/>)",
                                                x + width * spread->q1 / panel.highest, y + grid_row - 3,
                                                x + width * spread->q3 / panel.highest);
            }
            const bool is_bound = point.unanswered > 0 && is_latency(measure_names.at(*panel.measure));
            text = fmt::format("{}{:.{}f}{}", is_bound ? "≥" : "", value, value > 0 && value < 10 ? 1 : 0,
                               is_thin(point, *panel.measure) ? "*" : "");
        }
        write(x + width - 4, y, "y small ink", text);
    }

    const Sweep& sweep_;
    const std::string& axis_label_;
    std::vector<GridPanel> panels_;
    double labels_width_ = 0;
    double cell_width_min_ = 0;  // Makes every group at least as wide as its headings.
    GridFigure figure_;
};

}  // namespace

GridFigure grid_figure(const Sweep& sweep, const std::string& axis_label) {
    return GridPainter(sweep, axis_label).paint();
}

}  // namespace loyal::lab
