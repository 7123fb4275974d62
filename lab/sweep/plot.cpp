// Plots a sweep as one small chart per metric, with a line through the medians and a band between the quartiles. Series
// differ in color, dash pattern and marker shape, so that the plot can be printed in grayscale. The HTML page and the
// SVG document share the charts, the grid of results (grid.h), the legend and the notes.
#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "lab/report/text.h"
#include "lab/sweep/grid.h"
#include "lab/sweep/sweep.h"

namespace loyal::lab {

namespace {

constexpr double chart_width = 440, chart_height = 270, edge_left = 52, edge_right = 22, edge_top = 14,
                 edge_bottom = 46;

constexpr double figure_margin = 24, caption_height = 36, note_height = 19, legend_height = 22, note_letter_width = 7;
constexpr std::size_t figure_columns = 3, note_bytes_max = 2'000;
constexpr std::uint64_t quartile_seeds_min = 5;

constexpr const char* page_style = R"(
body{font:15px/1.45 system-ui,sans-serif;color:#1c2330;background:#fff;max-width:1380px;margin:24px auto;padding:0 18px}
h1{font-size:24px;margin:0 0 6px}p{margin:6px 0;color:#4b5464;overflow-wrap:anywhere}
ul{list-style:none;display:flex;flex-wrap:wrap;gap:4px 22px;padding:0}li svg{vertical-align:middle;margin-right:6px}
main{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(340px,100%),1fr));gap:14px 22px}
figure{margin:0;break-inside:avoid}figcaption{font-weight:650}figure svg{width:100%;height:auto}
section{overflow-x:auto;margin:14px 0;font-family:Helvetica,Arial,sans-serif}
@media print{section svg{max-width:100%}body{margin:0}main{grid-template-columns:1fr 1fr}*{print-color-adjust:exact}}
)";

// Uses only CSS that SVG editors and converters support too.
constexpr const char* chart_style = R"(
text{font-size:13px;fill:#4b5464}.x{text-anchor:middle}.y{text-anchor:end}
.title{font-size:22px;font-weight:bold;fill:#1c2330}.caption{font-size:15px;font-weight:bold;fill:#1c2330}
.grid{stroke:#e3e5e9}.axis{stroke:#4b5464}.line{fill:none;stroke:currentColor;stroke-width:2}
.band{fill:currentColor;stroke:currentColor;stroke-width:3;opacity:.16}.dot{fill:currentColor}
.thin{fill:#fff;stroke:currentColor;stroke-width:1.5}.unsafe{color:#b3122f;fill:#b3122f;font-weight:bold}
)";

struct Pen {
    const char *colour, *dashes, *shape;
};
// Okabe and Ito's palette, which color-blind readers can distinguish.
constexpr std::array<Pen, 8> pens{{{"#0072b2", "none", "m-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0"},
                                   {"#d55e00", "7 4", "m-4-4h8v8h-8z"},
                                   {"#009e73", "2 3", "m0-5l5 9h-10z"},
                                   {"#cc79a7", "10 3 2 3", "m0-5l5 5l-5 5l-5-5z"},
                                   {"#000000", "4 2", "m0 5l5-9h-10z"},
                                   {"#e69f00", "12 4", "m5 0l-9 5v-10z"},
                                   {"#56b4e9", "1 5", "m-5 0l9 5v-10z"},
                                   {"#777777", "7 2 2 2 2 2", "m-5-2h10v4h-10z"}}};

const char* caption_of(std::string_view measure) {
    return measure == "ops_per_s"             ? "Throughput (operations/s)"
           : measure == "p50_ms"              ? "Median latency (ms)"
           : measure == "p99_ms"              ? "99th percentile latency (ms)"
           : measure == "longest_gap_s"       ? "Longest time without a response (s)"
           : measure == "view_changes"        ? "View changes per run"
           : measure == "messages_per_op"     ? "Messages per operation"
           : measure == "messages_per_commit" ? "Messages per commit"
           : measure == "bytes_per_commit"    ? "Bytes per commit"
           : measure == "cpu_ms_per_commit"   ? "CPU time per commit, busiest replica (ms)"
                                              : nullptr;
}

// Returns the caption of a measure's chart, or null if the sweep has no such chart.
const char* chart_caption(const Sweep& sweep, std::size_t measure) {
    const bool is_absent =
        measure_names.at(measure) == "cpu_ms_per_commit" &&
        std::ranges::none_of(sweep.runs, [measure](const SweepRun& run) { return run.values.at(measure).has_value(); });
    return is_absent ? nullptr : caption_of(measure_names.at(measure));
}

// Names a swept setting for readers: "step.2.drop" becomes "Drop probability in step 2".
std::string setting_label(const std::string& path) {
    static const std::map<std::string, std::string> labels{
        {"cluster.replicas", "Replicas, n"},
        {"traitors.count", "Traitors"},
        {"cluster.delay", "One-way message delay"},
        {"rule.delay", "Delay that the traitor adds"},
        {"rule.probability", "Probability that the traitor acts"},
        {"step.delay", "Added one-way delay"},
        {"step.jitter", "Added jitter"},
        {"step.drop", "Drop probability"},
        {"step.duplicate", "Duplication probability"},
        {"step.reorder", "Reordering probability"},
        {"step.rate", "Bandwidth limit (bytes/s)"},
        {"step.at", "Start time (s)"},
        {"step.offset", "Clock offset"},
        {"step.drift", "Clock drift"},
        {"step.slow", "Added sync latency"},
        {"step.slow-primary", "Proposal delay (share of the timeout)"},
        {"cluster.mbit", "Bandwidth per site (Mbit/s)"},
        {"workload.rate", "Offered load (operations/s)"},
        {"cluster.sign_us", "CPU time to sign (µs)"},
        {"cluster.verify_us", "CPU time to verify (µs)"},
        {"cluster.message_us", "CPU time per message (µs)"},
        {"cluster.byte_ns", "CPU time per byte (ns)"},
        {"cluster.block_us", "CPU time per block (µs)"},
        {"workload.reads", "Reads (%)"},
        {"workload.cas", "Compare-and-set (%)"},
        {"workload.deletes", "Deletes (%)"},
        {"workload.value_bytes", "Value size (bytes)"},
        {"times.before", "Time before the faults (s)"},
        {"times.during", "Fault phase (s)"},
        {"times.after", "Time after the faults (s)"}};
    const std::size_t first_dot = path.find('.');
    if (first_dot == std::string::npos) {
        return path;
    }
    const std::string table = path.substr(0, first_dot);
    const std::size_t digits_end = path.find_first_not_of("0123456789", first_dot + 1);
    const bool has_number = digits_end > first_dot + 1 && digits_end < path.size();
    std::string name = path.substr((has_number ? digits_end : first_dot) + 1);
    if (const auto known = labels.find(table + "." + name); known != labels.end()) {
        name = known->second;
    } else if (!name.empty() && !name.contains('.')) {
        name.resize(name.size() - (name.ends_with("_ms") ? 3 : 0));
        std::ranges::replace(name, '_', ' ');
        name[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(name[0])));
    }
    return has_number ? fmt::format("{} in {} {}", name, table, path.substr(first_dot + 1, digits_end - first_dot - 1))
                      : name;
}

struct HorizontalAxis {
    std::string label;
    std::vector<std::string> ticks;
    std::vector<double> places;  // The x coordinate of each tick.
};

// If the values are increasing numbers, the axis is linear and their unit moves into its label. Otherwise the values
// are evenly spaced categories.
HorizontalAxis horizontal_axis_of(const Sweep& sweep) {
    const std::vector<SweepPoint>& points = sweep.series.front().points;
    std::vector<double> numbers(points.size());
    std::string unit = sweep.path.ends_with("_ms") ? "ms" : "";
    bool is_linear = true;
    for (std::size_t i = 0; i < points.size(); ++i) {
        const std::string& value = points[i].value;
        const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), numbers[i]);
        const bool is_seconds = std::string_view(end) == "s";
        const std::string own_unit = is_seconds ? "ms" : end;
        numbers[i] *= is_seconds ? 1'000 : 1;
        is_linear = is_linear && error == std::errc() && std::isfinite(numbers[i]) &&
                    (i == 0 || numbers[i] > numbers[i - 1]) && (unit.empty() || own_unit.empty() || own_unit == unit);
        unit = error == std::errc() && unit.empty() ? own_unit : unit;
    }
    const bool shows_unit = !unit.empty() && (is_linear || sweep.path.ends_with("_ms"));
    HorizontalAxis axis{setting_label(sweep.path) + (shows_unit ? " (" + unit + ")" : ""), {}, {}};
    for (std::size_t i = 0; i < points.size(); ++i) {
        const double share = points.size() == 1 ? 0.5
                             : is_linear        ? (numbers[i] - numbers.front()) / (numbers.back() - numbers.front())
                                                : static_cast<double>(i) / static_cast<double>(points.size() - 1);
        axis.places.push_back(std::lerp(edge_left + 10, chart_width - edge_right, share));
        axis.ticks.push_back(is_linear ? fmt::format("{:.10g}", numbers[i]) : points[i].value);
    }
    return axis;
}

class Chart {
 public:
    Chart(const Sweep& sweep, std::size_t measure)
        : sweep_(sweep), measure_(measure), across_(horizontal_axis_of(sweep)) {
        double highest = 0;
        for (const SweepSeries& series : sweep.series) {
            for (const SweepPoint& point : series.points) {
                highest = std::max(highest, point.measures.at(measure).value_or(Spread{}).q3);
            }
        }
        highest = highest > 0 ? highest : 4;
        const double power = std::pow(10.0, std::floor(std::log10(highest / 5)));
        step_ = power * (highest <= 5 * power ? 1 : highest <= 10 * power ? 2 : highest <= 25 * power ? 5 : 10);
        step_ = measure_names.at(measure) == "view_changes" ? std::max(step_, 1.0) : step_;
        steps_ = static_cast<int>(std::ceil(highest / step_ - 1e-9));
    }

    // Returns SVG elements that fill an area of chart_width by chart_height.
    [[nodiscard]] std::string elements() const {
        std::string text = axes();
        for (std::size_t i = 0; i < sweep_.series.size(); ++i) {
            text += curve(sweep_.series[i], pens.at(i));
        }
        return text;
    }

 private:
    [[nodiscard]] double y_of(double value) const {
        return std::lerp(chart_height - edge_bottom, edge_top, value / (step_ * steps_));
    }

    [[nodiscard]] std::string axes() const {
        std::string text;
        for (int i = 0; i <= steps_; ++i) {
            text += fmt::format(
                R"(<path class="{0}" d="M{1} {2:.1f}H{3}"/><text class="y" x="{4}" y="{2:.1f}" dy="4">{5:g}</text>)",
                i == 0 ? "axis" : "grid", edge_left, y_of(i * step_), chart_width - edge_right + 10, edge_left - 7,
                i * step_);
        }
        double free_from = 0;
        for (std::size_t i = 0; i < across_.places.size(); ++i) {
            const std::string& value = across_.ticks[i];
            const double half = 4.0 * static_cast<double>(value.size()) + 3;
            text += fmt::format(R"(<path class="axis" d="M{:.1f} {}v4"/>)", across_.places[i], y_of(0));
            if (across_.places[i] - half >= free_from) {
                text += fmt::format(R"(<text class="x" x="{:.1f}" y="{}">{}</text>)", across_.places[i], y_of(0) + 19,
                                    html(value));
                free_from = across_.places[i] + half;
            }
        }
        return text + fmt::format(R"(<text class="x" x="{}" y="{}">{}</text>)", (edge_left + chart_width) / 2,
                                  chart_height - 7, html(across_.label));
    }

    // Where nothing could be measured the line has a gap.
    [[nodiscard]] std::string curve(const SweepSeries& series, const Pen& pen) const {
        std::string line, band, dots, thin_dots;
        const std::optional<Spread> none;
        for (std::size_t i = 0; i < across_.places.size(); ++i) {
            const auto& here = series.points[i].measures.at(measure_);
            const auto& before = i == 0 ? none : series.points[i - 1].measures.at(measure_);
            if (!here) {
                continue;
            }
            line += fmt::format("{}{:.1f} {:.1f}", before ? 'L' : 'M', across_.places[i], y_of(here->median));
            (is_thin(series.points[i], measure_) ? thin_dots : dots) +=
                fmt::format("M{:.1f} {:.1f}{}", across_.places[i], y_of(here->median), pen.shape);
            band += fmt::format("M{:.1f} {:.1f}V{:.1f}", across_.places[i], y_of(here->q1), y_of(here->q3));
            band += before ? fmt::format("L{:.1f} {:.1f}V{:.1f}z", across_.places[i - 1], y_of(before->q3),
                                         y_of(before->q1))
                           : "";
        }
        return fmt::format(
            R"(<g color="{}"><path class="band" d="{}"/><path class="line" stroke-dasharray="{}" d="{}"/>)"
            R"(<path class="dot" d="{}"/><path class="thin" d="{}"/></g>)",
            pen.colour, band, pen.dashes, line, dots, thin_dots);
    }

    const Sweep& sweep_;
    std::size_t measure_;
    HorizontalAxis across_;
    double step_ = 1;
    int steps_ = 1;
};

struct LegendEntry {
    std::string symbol;  // SVG elements, 44 wide and 12 high.
    std::string text;
    bool unsafe = false;
};

LegendEntry legend_entry(const Sweep& sweep, std::size_t index) {
    const SweepSeries& series = sweep.series[index];
    std::size_t runs = 0, unsafe = 0;
    for (const SweepPoint& point : series.points) {
        runs += point.runs;
        unsafe += point.unsafe;
    }
    const Pen& pen = pens.at(index);
    return {fmt::format(R"(<g color="{}"><path class="line" stroke-dasharray="{}" d="M0 6h44"/>)"
                        R"(<path class="dot" d="M22 6{}"/></g>)",
                        pen.colour, pen.dashes, pen.shape),
            fmt::format("{}: {}; safety violated in {} of {} runs", html(series.name, 100), html(series.cluster),
                        unsafe, runs),
            unsafe > 0};
}

std::string plot_title(const Sweep& sweep) {
    return sweep.title + (varies_traitors(sweep) ? ", with traitors" : "");
}

std::vector<std::string> traitor_notes(const Sweep& sweep) {
    return {
        "The traitors are the first primaries. To the right of a dashed line, there are more Byzantine replicas than "
        "the cluster tolerates, and \"safe\" means only that this behavior broke no guarantee in these runs. All "
        "behaviors "
        "share the runs without traitors. A replica is restarted once for the behaviors that need it.",
        fmt::format(
            "{} Bars show the responses that clients accepted in the fault phase, right or wrong, under the workload "
            "below; they do not show the cluster's capacity. * marks a percentile of fewer than {} operations.",
            sweep.seeds == 1 ? fmt::format("Each cell is one run with seed {}.", sweep.first_seed)
                             : fmt::format("Each cell shows the worst result and the median figures of seeds {} to {}.",
                                           sweep.first_seed, sweep.first_seed + sweep.seeds - 1),
            p99_samples_min)};
}

std::vector<std::string> chart_notes(const Sweep& sweep) {
    std::vector<std::string> notes;
    if (const std::string thin = thin_samples_text(sweep); !thin.empty()) {
        notes.push_back("A hollow marker is a thin sample: " + thin);
    }
    const std::string seeds =
        sweep.seeds == 1 ? fmt::format("Each point is a single run with seed {}.", sweep.first_seed)
                         : fmt::format(
                               "Lines show the median of {} runs (seeds {} to {}), and bands span the first to the "
                               "third quartile{}.",
                               sweep.seeds, sweep.first_seed, sweep.first_seed + sweep.seeds - 1,
                               sweep.seeds < quartile_seeds_min ? ", which is unreliable with so few runs" : "");
    notes.push_back(seeds + " Throughput and latency count the successful operations of the fault phase.");
    return notes;
}

// Returns the paragraphs below the charts, as plain text.
std::vector<std::string> plot_notes(const Sweep& sweep, const PlotSource& source) {
    std::vector<std::string> notes = varies_traitors(sweep) ? traitor_notes(sweep) : chart_notes(sweep);
    if (sweep.unfinished) {
        notes.emplace_back("The sweep was interrupted, so the results cover only the completed runs.");
    }
    std::ranges::copy(sweep_remarks(sweep), std::back_inserter(notes));
    const SweepSeries& first = sweep.series.front();
    const std::string where = sweep.path.starts_with("workload.") ? " at the first point" : "";
    if (std::ranges::all_of(sweep.series,
                            [&first](const SweepSeries& each) { return each.workload == first.workload; })) {
        notes.push_back(fmt::format("Workload{}: {}.", where, first.workload));
    } else if (varies_traitors(sweep)) {
        notes.push_back(fmt::format("Workload of the first cluster: {}.", first.workload));
    } else {
        for (const SweepSeries& series : sweep.series) {
            notes.push_back(fmt::format("Workload of {}{}: {}.", series.name, where, series.workload));
        }
    }
    notes.push_back(fmt::format("{} by LoyalKV {}: {}",
                                sweep.real ? "Measured on real processes on one machine" : "Simulated in virtual time",
                                source.version, source.command));
    return notes;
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

std::string charts_html(const Sweep& sweep) {
    std::string text = "<ul>";
    for (std::size_t i = 0; i < sweep.series.size(); ++i) {
        const LegendEntry entry = legend_entry(sweep, i);
        text += fmt::format(R"(<li class="{}"><svg width="44" height="12">{}</svg>{}</li>)",
                            entry.unsafe ? "unsafe" : "", entry.symbol, entry.text);
    }
    text += "</ul>\n<main>\n";
    for (std::size_t i = 0; i < measure_names.size(); ++i) {
        if (const char* caption = chart_caption(sweep, i)) {
            text += fmt::format(
                "<figure><figcaption>{0}</figcaption><svg viewBox=\"0 0 {1} {2}\" role=\"img\" aria-label=\"{0}\">{3}"
                "</svg></figure>\n",
                caption, chart_width, chart_height, Chart(sweep, i).elements());
        }
    }
    return text + "</main>\n";
}

// Draws the legend and the charts below `y`, and moves `y` to their lower edge.
std::string charts_svg(const Sweep& sweep, double& y) {
    std::string body;
    for (std::size_t i = 0; i < sweep.series.size(); ++i) {
        const LegendEntry entry = legend_entry(sweep, i);
        y += legend_height;
        body += fmt::format(R"svg(<g transform="translate({} {})">{}</g>)svg", figure_margin, y - 6, entry.symbol) +
                svg_text(figure_margin + 54, y + 4, entry.unsafe ? "unsafe" : "legend", entry.text);
    }
    y += legend_height / 2;
    std::size_t charts = 0;
    for (std::size_t i = 0; i < measure_names.size(); ++i) {
        if (const char* caption = chart_caption(sweep, i)) {
            const std::size_t column = charts++ % figure_columns;
            y += column == 0 ? caption_height + chart_height : 0;
            body += fmt::format("<g class=\"chart\" transform=\"translate({} {})\">{}{}</g>\n",
                                figure_margin + static_cast<double>(column) * chart_width, y - chart_height,
                                svg_text(edge_left, -2, "caption", caption), Chart(sweep, i).elements());
        }
    }
    return body;
}

}  // namespace

std::string sweep_html(const Sweep& sweep, const PlotSource& source) {
    std::string text = fmt::format(
        "<!DOCTYPE html>\n<html lang=\"en\"><meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n"
        "<title>{0}</title><style>{1}{2}{3}</style>\n<h1>{0}</h1>\n",
        html(plot_title(sweep)), page_style, chart_style, grid_style);
    text += varies_traitors(sweep) ? "" : charts_html(sweep);
    const GridFigure grid = grid_figure(sweep, setting_label(sweep.path));
    text +=
        fmt::format("<section><svg width=\"{0}\" viewBox=\"0 0 {0} {1}\" aria-label=\"Results\">{2}</svg></section>\n",
                    grid.width, grid.height, grid.elements);
    for (const std::string& note : plot_notes(sweep, source)) {
        text += "<p>" + html(note, note_bytes_max) + "</p>\n";
    }
    return text + "</html>\n";
}

std::string sweep_svg(const Sweep& sweep, const PlotSource& source) {
    double y = figure_margin + 18;
    std::string body = svg_text(figure_margin, y, "title", html(plot_title(sweep), 100));
    body += varies_traitors(sweep) ? "" : charts_svg(sweep, y);
    const GridFigure grid = grid_figure(sweep, setting_label(sweep.path));
    const double width = std::max(grid.width, varies_traitors(sweep) ? 0 : figure_columns * chart_width);
    y += legend_height / 2;
    body +=
        fmt::format("<g class=\"results\" transform=\"translate({} {})\">{}</g>\n", figure_margin, y, grid.elements);
    y += grid.height;
    y += note_height / 2;
    for (const std::string& note : plot_notes(sweep, source)) {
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
        2 * figure_margin + width, std::ceil(y + figure_margin), html(plot_title(sweep)), chart_style, body,
        grid_style);
}

}  // namespace loyal::lab
