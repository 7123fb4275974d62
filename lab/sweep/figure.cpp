#include "lab/sweep/figure.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "lab/report/text.h"

namespace loyal::lab {

namespace {

constexpr double edge_left_min = 52, edge_right = 22, edge_top = 14, edge_bottom = 46, digit_width = 7.5;
constexpr double figure_margin = 24, caption_height = 36, note_height = 19, legend_height = 22, note_letter_width = 7;
constexpr std::size_t note_bytes_max = 2'000;

constexpr const char* page_style = R"(
body{font:15px/1.45 system-ui,sans-serif;color:#1c2330;background:#fff;max-width:1380px;margin:24px auto;padding:0 18px}
h1{font-size:24px;margin:0 0 6px}p{margin:6px 0;color:#4b5464;overflow-wrap:anywhere}
ul{list-style:none;display:flex;flex-wrap:wrap;gap:4px 22px;padding:0}li svg{vertical-align:middle;margin-right:6px}
main{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(340px,100%),1fr));gap:14px 22px}
main.wide{display:block;max-width:1000px}figure{margin:0;break-inside:avoid}figcaption{font-weight:650}figure svg{width:100%;height:auto}
section{overflow-x:auto;margin:14px 0;font-family:Helvetica,Arial,sans-serif}
@media print{section svg{max-width:100%}body{margin:0}main{grid-template-columns:1fr 1fr}*{print-color-adjust:exact}}
)";

// Uses only CSS that SVG editors and converters support too.
constexpr const char* chart_style = R"(
text{font-size:13px;fill:#4b5464}.x{text-anchor:middle}.y{text-anchor:end}
.title{font-size:22px;font-weight:bold;fill:#1c2330}.caption{font-size:15px;font-weight:bold;fill:#1c2330}
.grid{stroke:#e3e5e9}.axis{stroke:#4b5464}.line{fill:none;stroke:currentColor;stroke-width:2}
.band{fill:currentColor;opacity:.14}.whisker{fill:none;stroke:currentColor;stroke-width:1.2}.dot{fill:currentColor}
.thin{fill:#fff;stroke:currentColor;stroke-width:1.5}.unsafe{color:#b3122f;fill:#b3122f;font-weight:bold}
)";

struct Pen {
    const char *colour, *dashes, *shape;
};
// Okabe and Ito's palette, which color-blind readers can distinguish.
constexpr std::array<Pen, figure_series_max> pens{{{"#0072b2", "none", "m-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0"},
                                                   {"#d55e00", "7 4", "m-4-4h8v8h-8z"},
                                                   {"#009e73", "2 3", "m0-5l5 9h-10z"},
                                                   {"#cc79a7", "10 3 2 3", "m0-5l5 5l-5 5l-5-5z"},
                                                   {"#000000", "4 2", "m0 5l5-9h-10z"},
                                                   {"#e69f00", "12 4", "m5 0l-9 5v-10z"},
                                                   {"#56b4e9", "1 5", "m-5 0l9 5v-10z"},
                                                   {"#777777", "7 2 2 2 2 2", "m-5-2h10v4h-10z"}}};

class ChartPainter {
 public:
    ChartPainter(const Figure& figure, const Chart& chart) : figure_(figure), chart_(chart) {
        double lowest = HUGE_VAL, highest = 0;
        for (const std::vector<ChartPoint>& curve : chart.curves) {
            for (const ChartPoint& point : curve) {
                lowest = point.spread ? std::min(lowest, point.spread->q1) : lowest;
                highest = point.spread ? std::max(highest, point.spread->q3) : highest;
            }
        }
        is_logarithmic_ = chart.scale == Chart::Scale::logarithmic_if_wide && lowest > 0 && highest > 30 * lowest;
        highest = highest > 0 ? highest : 4;
        const double step = std::max(round_step(highest / 5), chart.scale == Chart::Scale::whole_numbers ? 1.0 : 0.0);
        levels_ = {is_logarithmic_ ? std::pow(10.0, std::floor(std::log10(lowest))) : 0};
        while (levels_.back() < highest * (1 - 1e-9)) {
            levels_.push_back(is_logarithmic_ ? levels_.back() * 10 : step * static_cast<double>(levels_.size()));
        }
        labels_ = tick_texts(levels_);
        left_ = std::max(edge_left_min, digit_width * static_cast<double>(labels_.back().size()) + 7);
    }

    [[nodiscard]] std::string caption() const {
        return chart_.caption + (is_logarithmic_ ? ", logarithmic scale" : "");
    }

    // Returns SVG elements that fill the area of one chart.
    [[nodiscard]] std::string elements() const {
        std::string text = axes();
        for (std::size_t i = 0; i < chart_.curves.size(); ++i) {
            text += curve(i);
        }
        return text;
    }

 private:
    [[nodiscard]] double bottom() const { return figure_.chart_height - edge_bottom; }
    [[nodiscard]] double x_of(double place) const {
        return std::lerp(left_ + 10, figure_.chart_width - edge_right, place);
    }
    [[nodiscard]] double y_of(double value) const {
        const double share = is_logarithmic_
                                 ? std::log(value / levels_.front()) / std::log(levels_.back() / levels_.front())
                                 : value / levels_.back();
        return std::lerp(bottom(), edge_top, share);
    }

    // Draws `path` at each label's position, and the texts that do not overlap at the height `y`.
    [[nodiscard]] std::string labeled(const std::vector<ChartLabel>& labels, const char* style, const std::string& path,
                                      double y) const {
        std::string text;
        double free_from = 0;
        for (const ChartLabel& label : labels) {
            const double x = x_of(label.place), half = 4.0 * static_cast<double>(label.text.size()) + 3;
            text += fmt::format(R"(<path class="{}" d="M{:.1f} {}"/>)", style, x, path);
            if (x - half >= free_from) {
                text += fmt::format(R"(<text class="x" x="{:.1f}" y="{}">{}</text>)", x, y, html(label.text));
                free_from = x + half;
            }
        }
        return text;
    }

    [[nodiscard]] std::string axes() const {
        std::string text;
        for (std::size_t i = 0; i < levels_.size(); ++i) {
            text += fmt::format(
                R"(<path class="{0}" d="M{1} {2:.1f}H{3}"/><text class="y" x="{4}" y="{2:.1f}" dy="4">{5}</text>)",
                i == 0 ? "axis" : "grid", left_, y_of(levels_[i]), figure_.chart_width - edge_right + 10, left_ - 7,
                labels_[i]);
        }
        text += labeled(figure_.ticks, "axis", fmt::format("{}v4", bottom()), bottom() + 19);
        text += labeled(figure_.marks, "limit", fmt::format("{}V{}", bottom(), edge_top), edge_top - 3);
        return text + fmt::format(R"(<text class="x" x="{}" y="{}">{}</text>)", (left_ + figure_.chart_width) / 2,
                                  figure_.chart_height - 7, html(figure_.axis_label));
    }

    // The series are drawn slightly apart, so that their error bars do not hide each other.
    [[nodiscard]] std::string curve(std::size_t index) const {
        const std::vector<ChartPoint>& points = chart_.curves[index];
        const auto count = static_cast<double>(chart_.curves.size());
        const double apart = points.size() == 1 ? 30 : std::min(4.0, 16 / count);
        const double offset = (static_cast<double>(index) - (count - 1) / 2) * apart;
        const Pen& pen = pens.at(index);
        std::string line, band, whiskers, dots, hollow_dots;
        const std::optional<Spread> none;
        for (std::size_t i = 0; i < points.size(); ++i) {
            const std::optional<Spread>&here = points[i].spread, &before = i == 0 ? none : points[i - 1].spread;
            if (!here) {
                continue;
            }
            const double x = x_of(points[i].place) + offset, low = y_of(here->q1), high = y_of(here->q3);
            line += fmt::format("{}{:.1f} {:.1f}", before ? 'L' : 'M', x, y_of(here->median));
            (points[i].is_hollow ? hollow_dots : dots) +=
                fmt::format("M{:.1f} {:.1f}{}", x, y_of(here->median), pen.shape);
            if (here->q3 > here->q1) {
                whiskers += fmt::format("M{:.1f} {:.1f}h10m-5 0V{:.1f}m-5 0h10", x - 5, low, high);
            }
            if (before) {
                band += fmt::format("M{:.1f} {:.1f}V{:.1f}L{:.1f} {:.1f}V{:.1f}z", x, low, high,
                                    x_of(points[i - 1].place) + offset, y_of(before->q3), y_of(before->q1));
            }
        }
        return fmt::format(
            R"(<g color="{}"><path class="band" d="{}"/><path class="line" stroke-dasharray="{}" d="{}"/>)"
            R"(<path class="whisker" d="{}"/><path class="dot" d="{}"/><path class="thin" d="{}"/></g>)",
            pen.colour, band, pen.dashes, line, whiskers, dots, hollow_dots);
    }

    const Figure& figure_;
    const Chart& chart_;
    bool is_logarithmic_ = false;
    std::vector<double> levels_;  // The values at the horizontal lines, from the bottom.
    std::vector<std::string> labels_;
    double left_ = 0;
};

// Returns SVG elements that are 44 wide and 12 high.
std::string legend_symbol(const Pen& pen) {
    return fmt::format(R"(<g color="{}"><path class="line" stroke-dasharray="{}" d="M0 6h44"/>)"
                       R"(<path class="dot" d="M22 6{}"/></g>)",
                       pen.colour, pen.dashes, pen.shape);
}

std::string legend_text(const FigureSeries& series) {
    return fmt::format("{}: {}; safety violated in {} of {} runs", series.name, series.cluster, series.unsafe,
                       series.runs);
}

// Breaks a note after spaces and commas, because SVG text does not wrap.
std::vector<std::string> note_lines(const std::string& note, double width) {
    const auto note_columns = static_cast<std::size_t>(width / note_letter_width);
    const std::string text = readable(note, note_bytes_max);
    std::vector<std::string> lines;
    for (std::size_t begin = 0; begin < text.size(); begin += lines.back().size()) {
        const std::string rest = text.substr(begin);
        const std::size_t last = rest.size() > note_columns ? rest.find_last_of(" ,", note_columns) : std::string::npos;
        lines.push_back(last == std::string::npos ? rest : rest.substr(0, last + 1));
    }
    return lines;
}

std::string svg_text(double x, double y, std::string_view style, std::string_view escaped) {
    return fmt::format("<text x=\"{}\" y=\"{}\" class=\"{}\">{}</text>\n", x, y, style, escaped);
}

// Draws the legend and the charts below `y`, and moves `y` to their lower edge.
std::string charts_svg(const Figure& figure, double width, double& y) {
    constexpr double symbol_width = 54;
    std::string body;
    for (std::size_t i = 0; i < figure.series.size(); ++i) {
        body += fmt::format(R"svg(<g transform="translate({} {})">{}</g>)svg", figure_margin, y + legend_height - 6,
                            legend_symbol(pens.at(i)));
        for (const std::string& line : note_lines(legend_text(figure.series[i]), width - symbol_width)) {
            y += legend_height;
            body += svg_text(figure_margin + symbol_width, y + 4, figure.series[i].unsafe > 0 ? "unsafe" : "legend",
                             html(line, line.size()));
        }
    }
    y += figure.series.empty() ? 0 : legend_height / 2;
    for (std::size_t i = 0; i < figure.charts.size(); ++i) {
        const ChartPainter painter(figure, figure.charts[i]);
        const std::size_t column = i % figure.columns;
        y += column == 0 ? caption_height + figure.chart_height : 0;
        body += fmt::format("<g class=\"chart\" transform=\"translate({} {})\">{}{}</g>\n",
                            figure_margin + static_cast<double>(column) * figure.chart_width, y - figure.chart_height,
                            svg_text(edge_left_min, -5, "caption", painter.caption()), painter.elements());
    }
    return body;
}

}  // namespace

std::vector<std::string> tick_texts(const std::vector<double>& numbers) {
    constexpr int decimals_max = 9;
    int decimals = 0;
    const auto needs_more = [&decimals](double number) {
        const double scaled = number * std::pow(10.0, decimals);
        return std::abs(scaled - std::round(scaled)) > 1e-9 * std::abs(scaled);
    };
    while (decimals < decimals_max && std::ranges::any_of(numbers, needs_more)) {
        ++decimals;
    }
    std::vector<std::string> texts;
    texts.reserve(numbers.size());
    for (const double number : numbers) {
        texts.push_back(decimals == 0 ? number_text(std::round(number)) : fmt::format("{:.{}f}", number, decimals));
    }
    return texts;
}

std::string figure_html(const Figure& figure) {
    std::string text = fmt::format(
        "<!DOCTYPE html>\n<html lang=\"en\"><meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n"
        "<title>{0}</title><style>{1}{2}{3}</style>\n<h1>{0}</h1>\n<ul>",
        html(figure.title), page_style, chart_style, grid_style);
    for (std::size_t i = 0; i < figure.series.size(); ++i) {
        text += fmt::format(R"(<li class="{}"><svg width="44" height="12">{}</svg>{}</li>)",
                            figure.series[i].unsafe > 0 ? "unsafe" : "", legend_symbol(pens.at(i)),
                            html(legend_text(figure.series[i]), note_bytes_max));
    }
    text += figure.columns == 1 ? "</ul>\n<main class=\"wide\">\n" : "</ul>\n<main>\n";
    for (const Chart& chart : figure.charts) {
        const ChartPainter painter(figure, chart);
        text += fmt::format(
            "<figure><figcaption>{0}</figcaption><svg viewBox=\"0 0 {1} {2}\" role=\"img\" aria-label=\"{0}\">{3}"
            "</svg></figure>\n",
            painter.caption(), figure.chart_width, figure.chart_height, painter.elements());
    }
    text += "</main>\n";
    if (const GridFigure& grid = figure.grid; !grid.elements.empty()) {
        text += fmt::format(
            "<section><svg width=\"{0}\" viewBox=\"0 0 {0} {1}\" aria-label=\"Results\">{2}</svg></section>\n",
            grid.width, grid.height, grid.elements);
    }
    for (const std::string& note : figure.notes) {
        text += "<p>" + html(note, note_bytes_max) + "</p>\n";
    }
    return text + "</html>\n";
}

std::string figure_svg(const Figure& figure) {
    const auto columns = static_cast<double>(std::min(figure.columns, figure.charts.size()));
    const double width = std::max(figure.grid.width, columns * figure.chart_width);
    double y = figure_margin + 18;
    std::string body = svg_text(figure_margin, y, "title", html(figure.title, 100));
    body += charts_svg(figure, width, y);
    y += legend_height / 2;
    body += fmt::format("<g class=\"results\" transform=\"translate({} {})\">{}</g>\n", figure_margin, y,
                        figure.grid.elements);
    y += figure.grid.height + note_height / 2;
    for (const std::string& note : figure.notes) {
        for (const std::string& line : note_lines(note, width)) {
            y += note_height;
            body += svg_text(figure_margin, y, "note", html(line, line.size()));
        }
    }
    return fmt::format(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0}\" height=\"{1}\" viewBox=\"0 0 {0} {1}\" "
        "font-family=\"Helvetica, Arial, sans-serif\">\n<title>{2}</title>\n<style>{3}{5}</style>\n"
        "<rect width=\"{0}\" height=\"{1}\" fill=\"#fff\"/>\n{4}</svg>\n",
        2 * figure_margin + width, std::ceil(y + figure_margin), html(figure.title), chart_style, body, grid_style);
}

}  // namespace loyal::lab
