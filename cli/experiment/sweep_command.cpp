// `loyal lab sweep`: runs one scenario for many parameter values and seeds, and summarizes the results.
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/duration.h"
#include "base/files/output_file.h"
#include "cli/experiment/fault_words.h"
#include "cli/experiment/lab_commands.h"
#include "cli/experiment/placement_options.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/shell_quote.h"
#include "lab/plan/traitors.h"
#include "lab/sweep/figure.h"
#include "lab/sweep/sweep.h"

namespace loyal::cli {

namespace {

constexpr const char* default_sweep_scenario = "steady-load";

struct SweepArguments {
    std::string scenario, csv, runs_csv, plot, time_csv, time_plot;
    std::optional<std::string> interval;
    std::string replicas, traitors, behaviors;
    std::vector<std::string> settings;
    std::optional<std::uint64_t> seeds;
    lab::SweepOptions options;
    PlacementArguments placement;
};

// An option that is short for --set PATH=VALUES.
struct SweepShorthand {
    const char *option, *path;
    std::string SweepArguments::* values;
};
constexpr std::array<SweepShorthand, 3> sweep_shorthands{
    {{"--replicas", "cluster.replicas", &SweepArguments::replicas},
     {"--traitors", lab::traitor_count_path, &SweepArguments::traitors},
     {"--behaviors", lab::traitor_behavior_path, &SweepArguments::behaviors}}};

struct SweepOutput {
    const char* option;
    std::string SweepArguments::* path;
    bool is_figure = false;
};
constexpr std::array<SweepOutput, 5> sweep_outputs{{{"--csv", &SweepArguments::csv},
                                                    {"--runs-csv", &SweepArguments::runs_csv},
                                                    {"--time-csv", &SweepArguments::time_csv},
                                                    {"--plot", &SweepArguments::plot, true},
                                                    {"--time-plot", &SweepArguments::time_plot, true}}};

// Formats an option for a shell. The punctuation of settings needs no quotes.
std::string sweep_option(std::string_view name, const std::string& value) {
    std::string rest = value;
    std::erase_if(rest, [](char c) { return c == '=' || c == ',' || c == '+'; });
    return fmt::format(" {} {}", name, shell_quoted(rest) == rest ? value : shell_quoted(value));
}

std::string command_of(const SweepArguments& arguments) {
    const lab::SweepOptions& options = arguments.options;
    std::string text = "loyal lab sweep " + shell_quoted(std::filesystem::path(arguments.scenario).filename().string());
    text += host_options_text(arguments.placement);
    for (const std::string& setting : arguments.settings) {
        text += sweep_option("--set", setting);
    }
    for (const SweepShorthand& each : sweep_shorthands) {
        text += (arguments.*each.values).empty() ? "" : sweep_option(each.option, arguments.*each.values);
    }
    text += options.models.empty() ? "" : fmt::format(" --models {}", fmt::join(options.models, ","));
    text += arguments.interval ? sweep_option("--interval", *arguments.interval) : "";
    return text +
           fmt::format("{} --seeds {} --seed {}", options.real ? " --real" : "", options.seeds, options.first_seed);
}

std::string replay_command(const SweepArguments& arguments, const lab::Sweep& sweep, const lab::SweepRun& run) {
    const lab::SweepCase& of = sweep.cases.at(run.case_index);
    std::string text = fmt::format("loyal lab run {}{} --seed {}", shell_quoted(arguments.scenario),
                                   sweep.real ? host_options_text(arguments.placement) : " --sim", run.seed);
    text += of.variant.empty() ? "" : sweep_option("--variant", of.variant);
    for (const lab::Setting& setting : of.settings) {
        text += sweep_option("--set", setting.path + "=" + setting.value);
    }
    return text;
}

// Returns one table per cluster, and for each result its meaning and, unless it is safe, a run to look at.
std::string traitor_grid_text(const SweepArguments& arguments, const lab::Sweep& sweep) {
    std::string text;
    for (const auto group : lab::groups_of(sweep)) {
        text += fmt::format("{}\n{}\n", fmt::join(group.front().group, ", "), table(lab::grid_rows(group)));
    }
    for (std::size_t i = 0; i < lab::run_classes.size(); ++i) {
        const auto result = static_cast<lab::RunClass>(i);
        const auto first = std::ranges::find(sweep.runs, result, &lab::SweepRun::result);
        if (first != sweep.runs.end()) {
            text += fmt::format("{} {}: {}\n", std::ranges::count(sweep.runs, result, &lab::SweepRun::result),
                                words_for(result).name, words_for(result).meaning);
            text += result == lab::RunClass::safe ? "" : "  " + replay_command(arguments, sweep, *first) + "\n";
        }
    }
    const auto has_idle_traitor = [](const lab::SweepRun& run) {
        return std::ranges::any_of(run.actions, [](const auto& traitor) { return traitor.second == 0; });
    };
    if (const auto first = std::ranges::find_if(sweep.runs, has_idle_traitor); first != sweep.runs.end()) {
        text +=
            fmt::format("{} never acted: a traitor behaved correctly throughout, so the run did not test it\n  {}\n",
                        std::ranges::count_if(sweep.runs, has_idle_traitor), replay_command(arguments, sweep, *first));
    }
    return text;
}

Result<void> complete_time_arguments(SweepArguments& arguments) {
    using OverTime = lab::SweepOptions::OverTime;
    lab::SweepOptions& options = arguments.options;
    options.over_time = !arguments.time_plot.empty()  ? OverTime::figure
                        : !arguments.time_csv.empty() ? OverTime::table
                                                      : OverTime::no;
    if (!arguments.interval) {
        return {};
    }
    if (options.over_time == OverTime::no) {
        return fail(Errc::invalid_argument, "--interval has no effect without --time-plot or --time-csv");
    }
    const auto ms = parse_duration_ms(*arguments.interval, 600'000);
    if (!ms || *ms == 0) {
        return fail(
            Errc::invalid_argument,
            fmt::format("--interval {}: expected a duration from 1ms to 10m, such as 250ms", *arguments.interval));
    }
    options.interval_s = static_cast<double>(*ms) / 1'000;
    return {};
}

// Parses the settings to vary, and fills in the defaults that depend on them.
Result<void> complete_sweep_arguments(SweepArguments& arguments) {
    lab::SweepOptions& options = arguments.options;
    std::vector<std::string> settings = arguments.settings;
    for (const SweepShorthand& each : sweep_shorthands) {
        if (!(arguments.*each.values).empty()) {
            settings.push_back(fmt::format("{}={}", each.path, arguments.*each.values));
        }
    }
    for (const std::string& setting : settings) {
        lab::Axis axis = TRY(lab::parse_axis(setting));
        options.axes.push_back(std::move(axis));
    }
    if (arguments.scenario.empty() && settings.empty() && options.models.empty()) {
        return fail(
            Errc::invalid_argument,
            "nothing to sweep; name a scenario from `loyal lab list`, or a setting to vary, such as --traitors 0..f+1");
    }
    if (options.real && options.jobs > 1) {
        return fail(Errc::invalid_argument,
                    "real clusters run one at a time, so that they do not slow each other; omit --jobs");
    }
    arguments.scenario = arguments.scenario.empty() ? default_sweep_scenario : arguments.scenario;
    options.seeds = arguments.seeds.value_or(lab::makes_grid(options.axes) || options.real ? 1 : options.seeds);
    return complete_time_arguments(arguments);
}

// Runs the sweep with a progress bar on a terminal, and otherwise with a line every few seconds unless `quiet`.
Result<lab::Sweep> sweep_with_progress(const std::string& text, const SweepArguments& arguments, bool quiet) {
    constexpr std::chrono::seconds line_interval(5);
    ProgressLine line;
    auto printed = std::chrono::steady_clock::now();
    lab::SweepOptions options = arguments.options;
    // A run on real processes must finish its cleanup.
    std::atomic<bool>& stop =
        catch_interrupt(options.real ? SecondInterrupt::is_ignored : SecondInterrupt::ends_program);
    options.stop = &stop;
    const bool only_prints =
        std::ranges::all_of(sweep_outputs, [&](const SweepOutput& each) { return (arguments.*each.path).empty(); });
    options.progress = [&](std::size_t done, std::size_t runs) {
        if (only_prints && output_is_closed()) {
            stop = true;
        }
        const auto now = std::chrono::steady_clock::now();
        const std::string count = fmt::format("{} of {} runs", done, runs);
        if (line.due()) {
            line.show(ProgressLine::bar(static_cast<double>(done) / static_cast<double>(runs)) + "  " + count);
        } else if (!line.visible() && !quiet && (options.real || now - printed >= line_interval)) {
            printed = now;
            print_error(count + "\n");
        }
    };
    return lab::run_sweep(text, arguments.scenario, options);
}

// Checks that an output file is writable before the possibly long sweep starts. An existing file is left unchanged.
Answer<void> check_writable(const char* option, const std::string& path) {
    if (path.empty()) {
        return {};
    }
    std::error_code ignored;
    const bool is_writable = std::filesystem::exists(path, ignored)
                                 ? !std::filesystem::is_directory(path, ignored) && ::access(path.c_str(), W_OK) == 0
                                 : OutputFile::overwrite(path, Secrecy::open_to_all).has_value();
    if (!is_writable) {
        return refuse_input(
            fmt::format("{} {}: cannot write the file; check that its directory exists and is writable", option, path));
    }
    return {};
}

bool plot_ends_in(const std::string& path, const char* extension) {
    return ::strcasecmp(std::filesystem::path(path).extension().c_str(), extension) == 0;
}

Answer<void> check_sweep_outputs(const SweepArguments& arguments) {
    for (const SweepOutput& output : sweep_outputs) {
        const std::string& path = arguments.*output.path;
        if (output.is_figure && std::ranges::none_of(std::array{".svg", ".html", ".htm", ""},
                                                     [&](const char* each) { return plot_ends_in(path, each); })) {
            return refuse_input(
                fmt::format("{} writes only SVG and HTML; give a file name that ends in .svg or .html", output.option));
        }
        TRY(check_writable(output.option, path));
    }
    return {};
}

Answer<void> write_figure(const std::string& path, const lab::Figure& figure) {
    return write_text(path, plot_ends_in(path, ".svg") ? lab::figure_svg(figure) : lab::figure_html(figure));
}

Answer<void> write_sweep_files(const lab::Sweep& sweep, const SweepArguments& arguments) {
    if (!arguments.runs_csv.empty()) {
        const auto replay = [&](const lab::SweepRun& run) { return replay_command(arguments, sweep, run); };
        TRY(write_text(arguments.runs_csv, lab::runs_csv(sweep, LOYAL_VERSION, replay)));
    }
    if (!arguments.csv.empty()) {
        TRY(write_text(arguments.csv, lab::sweep_csv(sweep)));
    }
    if (!arguments.time_csv.empty()) {
        TRY(write_text(arguments.time_csv, lab::timelines_csv(sweep)));
    }
    const lab::PlotSource source{command_of(arguments), LOYAL_VERSION};
    if (!arguments.plot.empty()) {
        TRY(write_figure(arguments.plot, lab::sweep_figure(sweep, source)));
    }
    if (!arguments.time_plot.empty()) {
        TRY(write_figure(arguments.time_plot, lab::time_figure(sweep, source)));
    }
    return {};
}

Answer<Exit> sweep_scenario(const Globals& globals, SweepArguments arguments) {
    const std::shared_ptr<lab::Placement> placement = TRY(placement_of(globals, arguments.placement));
    arguments.options.placement = placement.get();
    arguments.options.real = arguments.options.real || placement != nullptr;
    TRY(complete_sweep_arguments(arguments).transform_error(input_failure_of));
    const std::string text = TRY(lab::scenario_text(arguments.scenario).transform_error(input_failure_of));
    TRY(check_sweep_outputs(arguments));
    const bool json = globals.format == OutputFormat::json;
    const lab::Sweep sweep = TRY(sweep_with_progress(text, arguments, json).transform_error(input_failure_of));
    const bool as_grid = lab::varies_traitors(sweep);
    // The files come first, because printing kills the process if the output has no reader.
    const Answer<void> saved = write_sweep_files(sweep, arguments);
    print(json      ? lab::sweep_json(sweep)
          : as_grid ? traitor_grid_text(arguments, sweep)
                    : table(lab::sweep_rows(sweep)));
    TRY(saved);
    if (const std::string thin = lab::thin_samples_text(sweep); !thin.empty() && !json) {
        TRY(finish_output());
        print_error("* Thin sample: " + thin + "\n");
    }
    for (const std::string& remark : json ? std::vector<std::string>() : lab::sweep_remarks(sweep)) {
        TRY(finish_output());
        print_error(remark + "\n");
    }
    if (sweep.unfinished) {
        print_error("The sweep was interrupted; the results cover only the completed runs.\n");
    }
    const auto failed = std::ranges::find_if(sweep.runs, &lab::SweepRun::failed);
    if (failed != sweep.runs.end()) {
        print_error(fmt::format("{} of {} runs failed; the first: {}\n",
                                std::ranges::count_if(sweep.runs, &lab::SweepRun::failed), sweep.runs.size(),
                                failed->detail));
    }
    return sweep.unfinished || failed != sweep.runs.end() ? Exit::negative : Exit::done;
}

}  // namespace

void add_sweep_command(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<SweepArguments>();
    lab::SweepOptions& options = arguments->options;
    CLI::App* sweep =
        add_command(group, "sweep",
                    "Compare many runs of a scenario\n"
                    "The runs vary the traitors, the cluster or other settings",
                    "loyal lab sweep --replicas 4,7 --traitors 0..f+1 --plot traitors.svg --runs-csv runs.csv\n  "
                    "loyal lab sweep slow-network --set step.delay=0..200ms/25ms --seeds 20 "
                    "--models byzantine,crash --csv sweep.csv --plot sweep.svg\n  "
                    "loyal lab sweep replace-traitor --replicas 4,7 --time-plot attack.svg --time-csv attack.csv");
    complete_scenarios(
        add_path_option(sweep, "scenario", arguments->scenario,
                        "Scenario name from `loyal lab list`, or the path of a scenario file (default: steady-load)"));
    sweep->add_option("--traitors", arguments->traitors,
                      "Numbers of traitors to add, such as 1,2 or 0..f+1 (default with --behaviors: 0..f+1)");
    sweep
        ->add_option("--behaviors,--behaviours", arguments->behaviors,
                     "Comma-separated behaviors of the traitors, each tried separately (default with --traitors: all)")
        ->check(completed_faults());
    sweep->add_option("--replicas", arguments->replicas,
                      "Comma-separated cluster sizes (default: the scenario's size)");
    sweep
        ->add_option("--set", arguments->settings,
                     "Scenario setting to vary, as NAME=FIRST..LAST/STEP or NAME=A,B,C (or A;B if values contain "
                     "commas); the first --set is the x axis "
                     "of the plots, and further ones add series")
        ->allow_extra_args(false);
    sweep
        ->add_option("--models", options.models,
                     "Comma-separated fault models: byzantine, crash, crash-stop or crash-recovery (default: the "
                     "scenario's model)")
        ->check(completed_words({"byzantine", "crash", "crash-stop", "crash-recovery"}))
        ->delimiter(',')
        ->allow_extra_args(false);
    sweep->add_flag("--real", options.real,
                    "Run on real processes, one cluster at a time, instead of in the simulator");
    add_host_options(sweep, arguments->placement);
    sweep
        ->add_option("--seeds", arguments->seeds,
                     "Number of runs for each combination of values, each with a different seed (default: 20, or 1 "
                     "for a grid of traitors and with --real)")
        ->check(CLI::Range(1, 100'000));
    sweep->add_option("--seed", options.first_seed, "Random seed of the first run")->capture_default_str();
    sweep->add_option("--jobs", options.jobs, "Number of parallel threads (default: 0, one per CPU core)")
        ->check(CLI::Range(0, 1024));
    add_path_option(sweep, "--csv", arguments->csv,
                    "Write one row per combination of values, with medians and quartiles, to this CSV file");
    add_path_option(sweep, "--runs-csv", arguments->runs_csv,
                    "Write one row per run, with its result, seed, version and replay command, to this CSV file");
    add_path_option(sweep, "--plot", arguments->plot,
                    "Write charts to this file: an image if its name ends in .svg, or a page for .html");
    add_path_option(sweep, "--time-plot", arguments->time_plot,
                    "Like --plot, but chart throughput and latency over time, with one line per combination of values");
    add_path_option(sweep, "--time-csv", arguments->time_csv,
                    "Write the points of --time-plot, with medians and quartiles, to this CSV file");
    sweep->add_option("--interval", arguments->interval,
                      "Time that each point of --time-plot and --time-csv covers, such as 250ms (default: a round "
                      "length that gives at most 60 points)");
    when_chosen(sweep, context, [&context, arguments] { return sweep_scenario(context.globals, *arguments); });
}

}  // namespace loyal::cli
