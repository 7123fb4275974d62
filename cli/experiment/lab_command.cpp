// `loyal lab`: runs scripted fault-injection scenarios, checks the results and writes a report. This file defines the
// command group and the subcommands list, rules, run, report and matrix.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files/output_file.h"
#include "cli/command.h"
#include "cli/experiment/lab_commands.h"
#include "cli/experiment/lab_text.h"
#include "cli/experiment/placement_options.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/completed_words.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/progress.h"
#include "crypto/random.h"
#include "lab/plan/edit.h"
#include "lab/report/report.h"
#include "lab/run/experiment.h"
#include "lab/run/matrix.h"
#include "lab/run/placement.h"
#include "lab/run/rule_listing.h"
#include "lab/run/runner.h"
#include "lab/verdict/evaluate.h"
#include "lab/verdict/record_json.h"
#include "lab/verdict/verdict_json.h"

namespace loyal::cli {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;

namespace {

struct LabRunArguments {
    std::string scenario, out, variant;
    std::vector<std::string> settings;
    bool simulate = false, keep = false, messages = false, shiviz = false;
    std::optional<std::uint64_t> seed;
    PlacementArguments placement;
};

std::size_t terminal_width() {
    winsize size{};
    return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 20 ? size.ws_col - 1U : 100U;
}

// Shows the progress of a run: an updating status line on a terminal, otherwise one line per phase and step.
class LabDisplay {
 public:
    explicit LabDisplay(bool quiet) : quiet_(quiet), terminal_(error_is_terminal()) {}

    void show(const lab::Progress& progress) {
        if (quiet_) {
            return;
        }
        if (progress.phase != phase_) {
            phase_ = progress.phase;
            if (!terminal_) {
                print_line(fmt::format("{:6.2f} s  -- {}", progress.at_s, phase_));
            }
        }
        if (!progress.news.empty()) {
            print_line(fmt::format("{:6.2f} s  {}", progress.at_s, progress.news));
        }
        if (line_.due()) {
            line_.show(live_line(progress, terminal_width()));
        }
    }
    void clear() { line_.clear(); }

 private:
    void print_line(const std::string& text) {
        line_.clear();
        print_error(text + "\n");
    }

    bool quiet_, terminal_;
    std::string phase_;
    ProgressLine line_;
};

// Returns the scenario's text, with --variant and --set applied as a sweep applies them.
Result<std::string> text_to_run(const LabRunArguments& arguments) {
    std::string text = TRY(lab::scenario_text(arguments.scenario));
    if (arguments.variant.empty() && arguments.settings.empty()) {
        return text;
    }
    const lab::Scenario scenario = TRY(lab::parse_scenario(text, arguments.scenario));
    std::vector<std::string> names;
    for (const lab::Scenario& variant : scenario.runs()) {
        names.push_back(variant.variant);
    }
    lab::Edit edit;
    edit.open_ended = true;
    edit.variant = static_cast<std::size_t>(std::ranges::find(names, arguments.variant) - names.begin());
    if (edit.variant == names.size()) {
        return fail(Errc::invalid_argument, scenario.variants.empty()
                                                ? fmt::format("{} has no variants; omit --variant", scenario.name)
                                                : fmt::format("choose a variant of {} with --variant: \"{}\"",
                                                              scenario.name, fmt::join(names, "\", \"")));
    }
    for (const std::string& setting : arguments.settings) {
        const std::size_t equals = setting.find('=');
        if (equals == std::string::npos) {
            return fail(Errc::invalid_argument,
                        fmt::format("--set {}: expected SETTING=VALUE, such as cluster.replicas=7", setting));
        }
        const std::string path = setting.substr(0, equals);
        if (std::ranges::contains(edit.settings, path, &lab::Setting::path)) {
            return fail(Errc::invalid_argument, fmt::format("--set: {} is set twice", path));
        }
        edit.settings.push_back({path, setting.substr(equals + 1)});
    }
    return lab::edited_with_files(text, edit);
}

// Returns the path of an output file. The first variant's files are not numbered; the others are numbered from 2.
fs::path file_of(const fs::path& directory, const char* stem, const char* extension, std::size_t index) {
    return directory /
           (index == 0 ? fmt::format("{}.{}", stem, extension) : fmt::format("{}-{}.{}", stem, index + 1, extension));
}

Answer<void> store(const fs::path& directory, const std::string& scenario_toml, const std::vector<lab::Run>& runs) {
    std::vector<std::pair<fs::path, std::string>> files = {{directory / "scenario.toml", scenario_toml},
                                                           {directory / "verdict.json", lab::verdict_json(runs)},
                                                           {directory / "report.html", lab::render_report(runs)}};
    for (std::size_t i = 0; i < runs.size(); ++i) {
        files.emplace_back(file_of(directory, "record", "json", i), lab::record_to_json(runs[i].record));
        files.emplace_back(file_of(directory, "history", "jsonl", i), lab::history_jsonl(runs[i].record.operations));
    }
    const FileHandle lock = lock_out_directory(directory);
    for (const auto& [path, text] : files) {
        TRY(write_text(path, text, Secrecy::owner_only));
    }
    return {};
}

// Removes the files of an earlier run that the first variant of this one has not replaced.
Answer<void> remove_earlier_run(const fs::path& directory, const LabRunArguments& arguments) {
    const FileHandle lock = lock_out_directory(directory);
    for (std::size_t i = 0; i < lab::variants_max; ++i) {
        for (const auto& [stem, extension, is_written] :
             {std::tuple("record", "json", true), std::tuple("history", "jsonl", true),
              std::tuple("messages", "jsonl", arguments.messages), std::tuple("shiviz", "log", arguments.shiviz)}) {
            const fs::path path = file_of(directory, stem, extension, i);
            if (std::error_code error; (i > 0 || !is_written) && !fs::remove(path, error) && error) {
                return refuse(Exit::internal, "io",
                              fmt::format("cannot remove {}: {}", path.string(), error.message()));
            }
        }
    }
    return {};
}

// Chooses real processes or the simulator. A scenario that only the simulator supports does not need --sim.
Answer<lab::Runner> runner_for(const lab::Scenario& scenario, bool simulate) {
    const lab::Runner runner = simulate || !scenario.runs_real ? lab::Runner::simulator : lab::Runner::processes;
    if (const auto able = lab::check_runner(scenario, runner); !able) {
        return refuse_input(able.error().message + (simulate && scenario.runs_real ? "; run it without --sim" : ""));
    }
    return runner;
}

Answer<void> check_export(const LabRunArguments& arguments, const lab::Scenario& scenario, lab::Runner runner) {
    if (!arguments.messages && !arguments.shiviz) {
        return {};
    }
    if (scenario.cluster.store != lab::Store::loyal) {
        return refuse_input(
            "the last-write-wins store has no network whose messages could be written; omit --messages and --shiviz, "
            "or choose a variant with the LoyalKV store with --variant");
    }
    if (runner != lab::Runner::simulator) {
        return refuse_input(fmt::format("--messages and --shiviz work only in the simulator; {}",
                                        scenario.runs_simulated ? "add --sim" : "this scenario needs real processes"));
    }
    return {};
}

// Nothing would clear the faults of an attached cluster if printing the progress into a closed pipe killed the lab.
Result<lab::Run> run_variant(const lab::Scenario& variant, lab::Runner runner, const lab::RunOptions& options) {
    std::optional<BrokenPipeAsError> survives;
    if (options.placement != nullptr) {
        survives.emplace();
    }
    return lab::run_experiment(variant, runner, options);
}

Answer<Exit> run_scenario(const Globals& globals, const LabRunArguments& arguments) {
    const std::string text = TRY(text_to_run(arguments).transform_error(input_failure_of));
    const lab::Scenario scenario = TRY(lab::parse_scenario(text, arguments.scenario).transform_error(input_failure_of));
    const std::vector<lab::Scenario> variants = scenario.runs();
    std::vector<lab::Runner> runners;
    for (const lab::Scenario& variant : variants) {
        const lab::Runner runner = TRY(runner_for(variant, arguments.simulate));
        runners.push_back(runner);
        TRY(check_export(arguments, variant, runner));
    }
    if (arguments.keep && !std::ranges::contains(runners, lab::Runner::processes)) {
        return refuse_input("a simulated run has no cluster directory; omit --keep");
    }
    const std::shared_ptr<lab::Placement> placement = TRY(placement_of(globals, arguments.placement));
    // An interrupted run must finish its cleanup, so that no replica process or fault is left behind.
    const std::atomic<bool>& stop = catch_interrupt(SecondInterrupt::is_ignored);
    if (placement) {
        TRY(lab::prepare_placement(*placement, variants, &stop).transform_error(input_failure_of));
    }
    const fs::path directory = arguments.out.empty() ? fs::path("loyal-lab") / scenario.name : fs::path(arguments.out);
    TRY(make_out_directory(directory));
    const bool json = globals.format == OutputFormat::json;
    LabDisplay display(json);
    lab::RunOptions options;
    options.seed = arguments.seed.value_or(scenario.seed.value_or(crypto::random_u64() & 0xFFFFFFFFU));
    options.keep = arguments.keep;
    options.stop = &stop;
    options.placement = placement.get();
    options.progress = [&display](const lab::Progress& progress) { display.show(progress); };
    std::vector<lab::Run> runs;
    for (const lab::Scenario& variant : variants) {
        if (!json && !variant.variant.empty()) {
            print_error(fmt::format("== {}\n", variant.variant));
        }
        options.messages_file = arguments.messages ? file_of(directory, "messages", "jsonl", runs.size()) : fs::path();
        options.shiviz_file = arguments.shiviz ? file_of(directory, "shiviz", "log", runs.size()) : fs::path();
        Result<lab::Run> run = *options.stop ? fail(Errc::unavailable, "stopped before the run began")
                                             : run_variant(variant, runners[runs.size()], options);
        display.clear();
        if (!run && runs.empty()) {
            Failure failure = input_failure_of(run.error());
            failure.message = fmt::format("scenario {}: {}", scenario.name, failure.message);
            return std::unexpected<Failure>(std::move(failure));
        }
        if (runs.empty()) {
            TRY(remove_earlier_run(directory, arguments));
        }
        // Save the results after each variant, so that they survive a failure of a later one.
        runs.push_back(run ? std::move(*run) : lab::not_run(variant, options.seed, run.error().message));
        if (!json) {
            print(verdict_text(runs.back()));
        }
        std::vector<lab::Run> all = runs;
        for (std::size_t i = runs.size(); i < variants.size(); ++i) {
            all.push_back(lab::not_run(variants[i], options.seed, "the lab exited before running this variant"));
        }
        TRY(store(directory, lab::with_seed(text, options.seed), all));
    }
    if (json) {
        print(lab::verdict_json(runs));
    } else {
        print(fmt::format("  {:<14} {}\n", "report", (directory / "report.html").string()));
    }
    return lab::outcome_of(runs) == lab::Outcome::as_expected ? Exit::done : Exit::negative;
}

Answer<Exit> list_scenarios(const Globals& globals) {
    Json list = Json::array();
    std::vector<std::vector<std::string>> rows = {{"NAME", "N", "MODEL", "RUNS", "TITLE"}};
    for (const lab::ShippedScenario& shipped : lab::shipped_scenarios()) {
        const lab::Scenario scenario =
            TRY(lab::parse_scenario(shipped.text, std::string(shipped.name) + ".toml").transform_error(failure_of));
        const std::vector<lab::Scenario> runs = scenario.runs();
        const lab::Scenario& first = runs.front();
        const std::string runners = !first.runs_simulated ? "real" : !first.runs_real ? "sim" : "real, sim";
        rows.push_back(
            {std::string(shipped.name), std::to_string(first.cluster.replicas), model_text(first), runners,
             scenario.title + (scenario.waits_for.empty() ? "" : " (waits for " + scenario.waits_for + ")")});
        list.push_back(Json{{"name", shipped.name},
                            {"n", first.cluster.replicas},
                            {"fault_model", model_text(first)},
                            {"title", scenario.title},
                            {"paragraph", scenario.paragraph},
                            {"expected", scenario.expect.text},
                            {"real", first.runs_real},
                            {"sim", first.runs_simulated},
                            {"variants", scenario.variants.size()},
                            {"waits_for", scenario.waits_for.empty() ? Json() : Json(scenario.waits_for)}});
    }
    if (globals.format == OutputFormat::json) {
        print_json(list);
    } else {
        print(table(rows));
    }
    return Exit::done;
}

Answer<std::string> read_text(const fs::path& path, std::uintmax_t bytes_max) {
    std::error_code error;
    if (const std::uintmax_t size = fs::file_size(path, error); error || size > bytes_max) {
        return refuse_input(
            fmt::format("cannot read {}: {}; give the output directory of `loyal lab run`", path.string(),
                        error ? error.message() : fmt::format("it is larger than {} bytes", bytes_max)));
    }
    std::ifstream file(path, std::ios::binary);
    std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
    if (!file) {
        return refuse_input(fmt::format("cannot read {}; give the output directory of `loyal lab run`", path.string()));
    }
    return text;
}

// Evaluates a saved run again and regenerates its report.
Answer<Exit> report_again(const fs::path& directory) {
    constexpr std::uintmax_t scenario_bytes_max = 1U << 20U, record_bytes_max = 1U << 30U;
    const FileHandle lock = lock_out_directory(directory);
    std::string text = TRY(read_text(directory / "scenario.toml", scenario_bytes_max));
    const lab::Scenario scenario =
        TRY(lab::parse_scenario(text, (directory / "scenario.toml").string()).transform_error(input_failure_of));
    std::vector<lab::Run> runs;
    const std::vector<lab::Scenario> variants = scenario.runs();
    for (std::size_t i = 0; i < variants.size(); ++i) {
        const fs::path path = file_of(directory, "record", "json", i);
        const std::string stored = TRY(read_text(path, record_bytes_max));
        Result<lab::Record> record = lab::record_from_json(stored);
        if (!record) {
            return refuse_input(fmt::format("{}: {}", path.string(), record.error().message));
        }
        lab::Run run{variants[i], std::move(*record), {}};
        run.scenario.name = run.record.scenario;
        if (!run.record.simulated) {
            lab::postpone_faults(run.scenario, run.record.during_from_s);
        }
        run.verdict = lab::evaluate_run(run.scenario, run.record);
        runs.push_back(std::move(run));
    }
    TRY(write_text(directory / "report.html", lab::render_report(runs), Secrecy::owner_only));
    print(fmt::format("{}\n", (directory / "report.html").string()));
    return Exit::done;
}

Answer<Exit> run_matrix(const Globals& globals, const lab::MatrixOptions& options) {
    ProgressLine line;
    const lab::Matrix matrix = lab::measure_matrix(options, [&line](double share) {
        if (output_is_closed()) {
            exit_by_signal_later(SIGPIPE);
            raise_deferred_signal();
        }
        if (line.due()) {
            line.show(ProgressLine::bar(share));
        }
    });
    line.clear();
    print(globals.format == OutputFormat::json ? lab::matrix_json(matrix) : lab::matrix_table(matrix));
    return matrix.as_expected() ? Exit::done : Exit::negative;
}

void add_run(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<LabRunArguments>();
    CLI::App* run = add_command(group, "run",
                                "Run a scenario and check the result\n"
                                "It exits with code 0 if the result matches the scenario's expectation, and 1 if not",
                                "loyal lab run equivocating-primary\n  loyal lab run my-idea.toml --sim --seed 7");
    complete_scenarios(add_path_option(run, "scenario", arguments->scenario,
                                       "Scenario name from `loyal lab list`, or the path of a scenario file"))
        ->required();
    add_path_option(run, "--out", arguments->out,
                    "Output directory for scenario.toml, verdict.json, history.jsonl, record.json and report.html "
                    "(default: ./loyal-lab/NAME)");
    run->add_flag("--sim", arguments->simulate,
                  "Run in the simulator, in virtual time, instead of starting real processes");
    run->add_option("--seed", arguments->seed,
                    "Random seed for the workload and, in the simulator, for the whole run (default: the scenario's "
                    "seed, otherwise random)");
    run->add_option("--set", arguments->settings,
                    "Change a setting, as NAME=VALUE with the names of `loyal lab sweep`; the run is then expected "
                    "only to violate no safety property")
        ->allow_extra_args(false);
    run->add_option("--variant", arguments->variant,
                    "Run only the variant with this name, with the same expectation as for --set");
    run->add_flag(
        "--messages", arguments->messages,
        "In the simulator: write every message to messages.jsonl in the output directory, with vector clocks");
    run->add_flag("--shiviz", arguments->shiviz,
                  "In the simulator: write every message to shiviz.log in the output directory, for ShiViz");
    run->add_flag("--keep", arguments->keep, "Keep the temporary cluster directory after the run");
    CLI::Option* ssh = add_host_options(run, arguments->placement);
    CLI::Option* attach =
        run->add_flag("--attach", arguments->placement.attach,
                      "Run on the selected cluster (--cluster), which must be running and allow experiments. The lab "
                      "uses the admin key, writes only under a prefix of its own, and clears its faults and keys")
            ->excludes(ssh);
    for (CLI::Option* option : {ssh, attach}) {
        option->excludes("--sim", "--keep");
    }
    when_chosen(run, context, [&context, arguments] { return run_scenario(context.globals, *arguments); });
}

}  // namespace

Answer<void> make_out_directory(const fs::path& directory) {
    std::error_code error;
    fs::create_directories(directory, error);
    return error ? Answer<void>(refuse_input(
                       fmt::format("cannot create the --out directory {}: {}", directory.string(), error.message())))
                 : Answer<void>();
}

FileHandle lock_out_directory(const fs::path& directory) {
    FileHandle lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    while (::flock(lock.get(), LOCK_EX) != 0 && errno == EINTR) {
    }
    return lock;
}

Answer<void> write_text(const fs::path& path, const std::string& text, Secrecy secrecy) {
    if (const Result<void> written = overwrite_file(path, view_of(text), secrecy); !written) {
        return refuse(Exit::internal, "io", written.error().message);
    }
    return {};
}

CLI::Option* complete_scenarios(CLI::Option* option) {
    std::vector<std::string> names;
    for (const lab::ShippedScenario& each : lab::shipped_scenarios()) {
        names.emplace_back(each.name);
    }
    return option->check(completed_words(names));
}

void add_lab_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "lab",
                                  "Run scripted fault-injection experiments\n"
                                  "The lab checks their results and writes reports",
                                  "loyal lab live\n  loyal lab list\n  loyal lab run equivocating-primary --out ./out");
    group->require_subcommand(1);
    add_live_command(*group, context);
    add_site_command(*group, context);
    CLI::App* list = add_command(*group, "list", "List the built-in scenarios", "loyal lab list");
    when_chosen(list, context, [&context] { return list_scenarios(context.globals); });
    CLI::App* rules = add_command(*group, "rules",
                                  "List the protocol rules that a simulated run can remove\n"
                                  "Each has one sentence that says what it requires",
                                  "loyal lab rules");
    when_chosen(rules, context, [&context]() -> Answer<Exit> {
        print(context.globals.format == OutputFormat::json ? lab::rule_listing_json() : lab::rule_listing_text());
        return Exit::done;
    });
    add_run(*group, context);
    add_attack_command(*group, context);
    add_sweep_command(*group, context);

    auto directory = std::make_shared<std::string>();
    CLI::App* report = add_command(*group, "report", "Check a saved run again and regenerate its report.html",
                                   "loyal lab report ./out");
    add_path_option(report, "folder", *directory, "Output directory of an earlier `loyal lab run`")->required();
    when_chosen(report, context, [directory] { return report_again(*directory); });

    auto options = std::make_shared<lab::MatrixOptions>();
    CLI::App* matrix = add_command(*group, "matrix",
                                   "Measure safety and liveness in each timing and failure model\n"
                                   "It simulates every combination of the two",
                                   "loyal lab matrix --runs 200");
    matrix->add_option("--runs", options->runs, "Number of simulated runs per combination")
        ->check(CLI::Range(1, 1'000'000))
        ->capture_default_str();
    matrix->add_option("--seed", options->seed, "Random seed of the first run")->capture_default_str();
    matrix->add_option("--jobs", options->jobs, "Number of parallel processes (default: 0, one per CPU core)")
        ->check(CLI::Range(0, 1024));
    when_chosen(matrix, context, [&context, options] { return run_matrix(context.globals, *options); });
    add_price_command(*group, context);
}

}  // namespace loyal::cli
