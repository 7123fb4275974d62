// The entry point of loyal-sim, which runs the production code on a simulated network, disk and clock. The exit code is
// 0 if every check passed, 1 if a check failed, and 2 for a usage error or a file that cannot be written.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <random>

#include "base/arguments/empty_arguments.h"
#include "base/arguments/help_format.h"
#include "base/arguments/path_arguments.h"
#include "base/daemon/usable_cores.h"
#include "base/duration.h"
#include "base/limits.h"
#include "base/signals.h"
#include "base/text/numbers.h"
#include "consensus/rules.h"
#include "crypto/identity.h"
#include "faults/traitor_file.h"
#include "sim/export/message_log.h"
#include "sim/generator.h"
#include "sim/rules/rule_search.h"
#include "sim/shrink.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

struct Arguments {
    std::uint64_t seed = 1;
    bool trace = false, verbose = false, dry_run = false;
    std::string keep, messages_file, shiviz_file;
    Reduction reduction;
    SwarmOptions swarm;
    std::optional<std::uint64_t> seeds;
    std::optional<std::chrono::milliseconds> time;
    std::size_t runs_max = 400;
};

struct RulesArguments {
    std::vector<std::string> rules;
    std::optional<std::uint64_t> first;
    std::uint64_t seeds = 2'000;
    bool replays = false;
};

// script/traces extracts this line and compares it between builds, so its wording must not change.
std::string summary(const RunNumbers& n) {
    return fmt::format(
        "{} operations executed in {} blocks, {} answered, {} unknown; reads {} fast, {} ordered, {} failed; "
        "{} changes told to watches; "
        "{} messages, {} crashes, {} accusations; {} states installed, {} times votes lost; {} changes of members",
        n.operations, n.blocks, n.done, n.unknown, n.reads_fast, n.reads_ordered, n.reads_failed, n.changes_delivered,
        n.messages, n.crashes, n.accusations, n.installs, n.amnesias, n.epochs);
}

double milliseconds(TimeUs time) {
    return static_cast<double>(time) / 1'000.0;
}

double per_byte(std::uint64_t bytes, const TrafficNumbers& traffic) {
    return static_cast<double>(bytes) / static_cast<double>(std::max<std::uint64_t>(traffic.committed, 1));
}

void print_measurement(const RunNumbers& n) {
    const Performance& p = n.performance;
    const ViewEnds& ends = n.view_ends;
    fmt::print("  throughput {:.1f} operations/s; worst {} s: {:.1f}/s from {:.0f} ms; longest gap {:.0f} ms\n",
               p.per_second, Performance::window_us / second, p.worst_per_second, milliseconds(p.worst_from_us),
               milliseconds(p.gap_us));
    fmt::print("  latency    mean {:.1f} ms, median {:.1f} ms, p99 {:.1f} ms, longest {:.1f} ms\n",
               milliseconds(p.mean_us), milliseconds(p.median_us), milliseconds(p.p99_us), milliseconds(p.longest_us));
    fmt::print(
        "  views      {} rotated, {} skipped, {} ended for a recovery; primaries replaced: {} faulty, {} distant, "
        "{} correct\n",
        ends.rotated, ends.skipped, ends.recovery, ends.faulty, ends.distant, ends.correct);
    fmt::print(
        "  traffic    {} bytes committed; sent per byte: {:.2f} by clients, {:.2f} between replicas, {:.2f} to "
        "clients\n",
        n.traffic.committed, per_byte(n.traffic.by_clients, n.traffic), per_byte(n.traffic.to_replicas, n.traffic),
        per_byte(n.traffic.to_clients, n.traffic));
    if (n.catch_up_us > 0) {
        fmt::print("  catch-up   {:.0f} ms, {} bytes fetched\n", milliseconds(n.catch_up_us), n.fetched_bytes);
    }
}

// An assertion aborts the process. That is a failure of the seed like any other: verdict, replay command and exit 1.
void report_abort_as_failure(const Arguments& arguments) {
    static const std::string verdict = fmt::format("FAIL seed {}: EXIT: the process aborted\nreplay: {} --trace\n",
                                                   arguments.seed, arguments.reduction.command(arguments.seed));
    std::signal(SIGABRT, [](int) {
        [[maybe_unused]] const ssize_t written = ::write(STDOUT_FILENO, verdict.data(), verdict.size());
        ::_exit(1);
    });
}

int report_unwritten(const MessageLog& log) {
    fmt::print(stderr, "loyal-sim: {}\n", *log.failure());
    return 2;
}

int run(const Arguments& arguments) {
    if (arguments.dry_run) {
        fmt::print("{}", describe(arguments.reduction.apply(arguments.seed)));
        return 0;
    }
    MessageLog log(arguments.messages_file, arguments.shiviz_file);
    if (log.failure()) {
        return report_unwritten(log);
    }
    report_abort_as_failure(arguments);
    const Scenario scenario = arguments.reduction.apply(arguments.seed);
    // First, so that an assertion leaves the seed on the screen.
    fmt::print("{}", describe(scenario));
    std::fflush(stdout);
    RunOptions options;
    // A measurement prints its figures even if a check fails.
    options.go_on = arguments.reduction.mix.too_many_traitors || arguments.reduction.mix.kind == MixKind::load;
    options.throttles = arguments.reduction.throttles;
    options.observer = log.is_open() ? &log : nullptr;
    if (arguments.trace) {
        options.trace = [](const std::string& line) {
            fmt::print("{}\n", line);
            std::fflush(stdout);
        };
    }
    const RunResult result = run_scenario(scenario, options);
    log.finish();
    const RunNumbers& n = result.numbers;
    fmt::print("  {}\n", summary(n));
    if (scenario.geography) {
        print_measurement(n);
    }
    if (arguments.verbose) {
        fmt::print(
            "  {} events in {:.1f} ms of virtual time, highest view {}, slowest operation {:.1f} ms, "
            "recovered {:.1f} ms after the faults\n",
            n.events, milliseconds(n.virtual_us), n.view, milliseconds(n.slowest_us), milliseconds(n.recovery_us));
    }
    if (n.undecided > 0) {
        fmt::print("  {} keys had histories too large for the linearizability check\n", n.undecided);
    }
    fmt::print("  trace {:016x}\n", n.trace_hash);
    if (result.passed) {
        fmt::print("PASS seed {}\n", arguments.seed);
    } else {
        fmt::print("FAIL seed {}: {}\nreplay: {} --trace\n", arguments.seed, result.failure,
                   arguments.reduction.command(arguments.seed));
    }
    if (log.failure()) {
        return report_unwritten(log);
    }
    return result.passed ? 0 : 1;
}

constexpr std::size_t failures_printed_max = 50;

std::string first_line(const std::string& text) {
    return text.substr(0, text.find('\n'));
}

int swarm(Arguments arguments) {
    using Clock = std::chrono::steady_clock;
    const auto begin = Clock::now();
    const auto seconds = [&] { return std::chrono::duration<double>(Clock::now() - begin).count(); };
    SwarmOptions& options = arguments.swarm;
    options.mix = arguments.reduction.mix;
    options.go_on = options.mix.too_many_traitors;  // to see how far they get
    options.throttles = arguments.reduction.throttles;
    const std::vector<std::string> rules_off = arguments.reduction.rules_off;
    if (!rules_off.empty()) {
        options.edit = [rules_off](Scenario& scenario) {
            scenario.core.rules_off = rules_off;
            scenario.state_rules_off = rules_off;
        };
    }
    if (arguments.time) {
        options.seeds = arguments.seeds.value_or(UINT64_MAX);
        options.deadline = begin + *arguments.time;
        fmt::print("seeds from {} for {} s, {} processes\n", options.first,
                   std::chrono::duration<double>(*arguments.time).count(), options.jobs);
    } else {
        options.seeds = arguments.seeds.value_or(options.seeds);
        fmt::print("seeds {}..{}, {} processes\n", options.first, options.first + options.seeds - 1, options.jobs);
    }
    std::fflush(stdout);
    const bool terminal = ::isatty(STDOUT_FILENO) != 0;
    SwarmReport report = run_swarm(options, [&](const SwarmReport& so_far) {
        if (terminal) {
            fmt::print("\r{}{} seeds, {} failed, {:.0f} per second ", so_far.ran,
                       arguments.time ? "" : fmt::format(" of {}", options.seeds), so_far.failures.size(),
                       static_cast<double>(so_far.ran) / seconds());
            std::fflush(stdout);
        }
    });
    fmt::print("{}", terminal ? "\r\033[K" : "");
    const auto print_seed = [&](const char* verdict, const SwarmFailure& failure) {
        arguments.reduction.mix.prefix = failure.prefix;
        fmt::print("{} seed {}: {}\n  replay: {}\n", verdict, failure.seed, first_line(failure.reason),
                   arguments.reduction.command(failure.seed));
    };
    const bool is_cut_short =
        report.ran < options.seeds && options.failures_max != 0 && report.failures.size() >= options.failures_max;
    if (arguments.time && !is_cut_short) {
        fmt::print("seeds {0}..{1} ran; --first {0} --seeds {2} repeats them\n", options.first,
                   options.first + report.ran - 1, report.ran);
    }
    if (rules_off.empty() && !is_cut_short) {  // A search for failures has no budget.
        for (const SwarmFailure& failure : take_budgeted(report)) {
            print_seed("WITHIN BUDGET", failure);
        }
        fmt::print("{} seeds had a needless view change or too much traffic; the budget is {}\n",
                   report.totals.wasteful, waste_budget(report.ran));
    }
    std::size_t printed = 0;
    for (const SwarmFailure& failure : report.failures) {
        if (++printed > failures_printed_max) {
            fmt::print("... and {} more\n", report.failures.size() - failures_printed_max);
            break;
        }
        print_seed("FAIL", failure);
    }
    if (options.mix.too_many_traitors) {
        fmt::print("fault model exceeded: correct replicas disagreed in {} of {} seeds\n", report.totals.disagreed,
                   report.ran);
    }
    fmt::print("{}: {} seeds in {:.1f} s ({:.0f} per second), {} failed; {}; slowest recovery {:.1f} ms\n",
               report.failures.empty() ? "PASS" : "FAIL", report.ran, seconds(),
               static_cast<double>(report.ran) / seconds(), report.failures.size(), summary(report.totals),
               milliseconds(report.totals.recovery_us));
    fmt::print("an operation used at most {:.0f} % of its latency bound\n", 100 * report.totals.latency_share);
    fmt::print("the stated bound on delay applied for {} of {} virtual seconds\n", report.totals.bounded_us / second,
               report.totals.virtual_us / second);
    if (options.mix.kind == MixKind::rounds) {
        fmt::print("{} protocol states reached\n", report.states);
    }
    if (const Endurance::Longest& steady = report.totals.steady; options.mix.kind == MixKind::steady) {
        fmt::print(
            "under steady load: longest time without a vote {:.1f} ms, slowest request {:.1f} ms, at most {} correct "
            "primaries replaced\n",
            milliseconds(steady.silence), milliseconds(steady.request), steady.deposed);
    }
    return report.failures.empty() ? 0 : 1;
}

int shrink_seed(const Arguments& arguments) {
    const Shrunk shrunk =
        shrink(arguments.seed, arguments.reduction, arguments.runs_max,
               [&](const Reduction& reduction, const std::string& failure) {
                   const Scenario scenario = reduction.apply(arguments.seed);
                   fmt::print("{} faults, {} clients, {} operations: {}\n", scenario.plan.size(),
                              scenario.workload.clients, scenario.workload.operations, first_line(failure));
                   std::fflush(stdout);
               });
    if (shrunk.failure.empty()) {
        fmt::print("seed {} passes: nothing to shrink\n", arguments.seed);
        return 0;
    }
    fmt::print("\n{}{}\nafter {} runs; replay: {} --trace\n", describe(shrunk.reduction.apply(arguments.seed)),
               shrunk.failure, shrunk.runs, shrunk.reduction.command(arguments.seed));
    return 1;
}

int search_rules(const RulesArguments& arguments) {
    const std::vector<std::string> rules = arguments.rules.empty() ? rules_with_evidence() : arguments.rules;
    const std::uint64_t first = arguments.first.value_or(std::random_device()());
    return print_removed_rules(rules, first, arguments.seeds, arguments.replays) ? 0 : 1;
}

CLI::App* add_rules_command(CLI::App& app, RulesArguments& arguments) {
    CLI::App* command = app.add_subcommand(
        "rules", "Remove each safety rule in turn, and search for a failing seed\nExample: loyal-sim rules C4 H2");
    command->add_option("rule", arguments.rules, "Rules to remove (default: all safety rules and some liveness rules)")
        ->check(CLI::IsMember(rules_with_evidence()).description(""));
    command->add_option("--first", arguments.first, "First seed of each search (default: random)")
        ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{INT64_MAX}).description(""));
    command->add_option("--seeds", arguments.seeds, "Maximum number of seeds per safety rule (default: 2000)")
        ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{INT64_MAX}).description(""));
    command->add_flag("--replays", arguments.replays, "Also print the command that replays each violation");
    return command;
}

void add_reduction(CLI::App& app, Arguments& arguments) {
    app.add_option("--seed", arguments.seed, "Seed from which the scenario is generated")->required();
    app.add_option("--keep", arguments.keep,
                   "Inject only these faults of the seed's plan: comma-separated indices starting at 0 (for example "
                   "1,4,7), or none");
    app.add_option("--clients", arguments.reduction.clients, "Number of clients (default: chosen by the seed)");
    app.add_option("--operations", arguments.reduction.operations,
                   "Number of operations per client during the fault phase (default: chosen by the seed)");
    app.add_option("--outstanding", arguments.reduction.outstanding,
                   "Maximum number of concurrent operations per client (default: chosen by the seed)")
        ->check(CLI::Range(std::size_t{1}, std::size_t{INT64_MAX}).description(""));
    app.add_flag("--calm", arguments.reduction.calm_network,
                 "Keep the network fast and reliable, except for the planned faults");
}

void add_without(CLI::App& app, Arguments& arguments) {
    // The rules of earlier releases remain valid names. Every run is without them.
    std::vector<std::string> rules{"H4-merge", "T2",         "T2-bytes",   "T2-others", "T2-seen",
                                   "T3",       "T3-backlog", "T3-latency", "T3-rate"};
    rules.insert(rules.end(), consensus::rule_switches().begin(), consensus::rule_switches().end());
    app.add_option(
           "--without", arguments.reduction.rules_off,
           "Disable the named protocol rule, to test that the checkers detect the resulting bug; can be repeated")
        ->check(CLI::IsMember(rules).description(""));
}

void add_geography_options(CLI::App& app, Mix& mix) {
    app.add_option("--geography", mix.geography,
                   fmt::format("Distances between the replicas: {}; random draws them from the seed, some does so for "
                               "one seed in {}, and none for no seed (default: some, or lan with --mix load)",
                               faults::geography_names, Mix::geography_one_in));
    app.add_option("--mbit", mix.mbit,
                   "With a geography: uplink and downlink of each site in Mbit/s; 0 is unlimited (default: that of the "
                   "geography)")
        ->check(CLI::Range(std::uint64_t{0}, faults::Geography::mbit_max));
    app.add_option("--large-bytes", mix.large_bytes,
                   "With a geography: size of the large values that are written beside the workload; 0 disables them "
                   "(default: chosen by the seed, or 0 with --mix load)")
        ->check(CLI::Range(std::size_t{0}, limits::value_bytes_max));
}

void add_load_options(CLI::App& app, LoadShape& load) {
    const auto add = [&app](const char* name, auto& value, const char* what, std::uint64_t least, std::uint64_t most) {
        return app.add_option(name, value, fmt::format("With --mix load: {} (default: {})", what, value))
            ->check(CLI::Range(least, most));
    };
    add("--replicas", load.replicas, "number of replicas", 3, 31);
    add("--seconds", load.seconds, "duration in virtual seconds, of which the first is not measured", 2, 3'600);
    add("--callers", load.callers, "number of closed-loop callers, which share one client", 1, limits::session_window);
    add("--client-site", load.client_site, "the replica at whose site the client runs", 0, 30);
    add("--value-bytes", load.value_bytes, "size of each value", 0, limits::value_bytes_max);
    add("--reads", load.reads_percent, "percentage of the operations that are reads", 0, 100);
    add("--pause", load.pause_ms, "the client's pause after a response, in ms", 0, 60'000);
    CLI::Option* fault =
        app.add_option("--fault", load.fault,
                       "With --mix load: Byzantine behaviors of a replica, such as slow-primary, or off if it is down");
    add("--faulty", load.faulty, "the replica that gets the fault", 0, 30)->needs(fault);
    add("--faulty-count", load.faulty_count, "number of replicas that get the fault, from --faulty upwards", 1, 31)
        ->needs(fault);
    add("--fault-seconds", load.fault_seconds, "the time at which the fault is cleared; 0 means never", 0, 3'600)
        ->needs(fault);
}

// Adds an option whose value is the name of one of `choices`. The error for any other value lists the names, and
// tests/simulator/pairs reads them there.
template <class Target, class Choice>
void add_choice(CLI::App& app, const char* option, Target& target, const std::vector<Choice>& choices,
                const std::string& help) {
    std::vector<std::string> names;
    names.reserve(choices.size());
    for (const Choice choice : choices) {
        names.emplace_back(name_of(choice));
    }
    const auto choose = [&target, choices](const std::string& name) {
        for (const Choice choice : choices) {
            if (name == name_of(choice)) {
                target = choice;
            }
        }
    };
    app.add_option_function<std::string>(option, choose, help)->check(CLI::IsMember(names).description(""));
}

void add_mix(CLI::App& app, Arguments& arguments) {
    Mix& mix = arguments.reduction.mix;
    std::vector<MixKind> kinds;
    std::vector<std::string> names;
    kinds.reserve(mix_names.size());
    names.reserve(mix_names.size());
    for (const MixName& each : mix_names) {
        kinds.push_back(each.kind);
        names.emplace_back(each.name);
    }
    add_choice(
        app, "--mix", mix.kind, kinds,
        fmt::format("Family of scenarios: {}. The default, ordinary, injects faults of all kinds; steady adds a "
                    "steady load after the faults; hostile-client adds a client that breaks the protocol; "
                    "bad-primary makes the primary propose invalid blocks; mutate "
                    "makes Byzantine replicas send mutated messages; load measures throughput, latency and traffic; "
                    "erasure adds frequent erasures and snapshots; slow-disks makes all disks slow or stall; "
                    "rounds chooses the receivers of each round of each view; "
                    "calm-tail checks that all penalties and retries end after the faults; "
                    "leases checks that leases expire on time in long, mostly idle runs",
                    fmt::join(names, ", ")));
    add_choice(app, "--timing", mix.timing, std::vector{Timing::synchronous, Timing::partial, Timing::asynchronous},
               "Timing model: synchronous, partial (partial synchrony) or asynchronous (default: chosen by the seed)");
    add_choice(app, "--failure-model", mix.failures,
               std::vector{Failures::crash_stop, Failures::crash_recovery, Failures::byzantine},
               "Failure model: crash-stop, crash-recovery or byzantine (default: chosen by the seed)");
    app.add_flag("--uniform", mix.uniform,
                 "Use the same cluster size, timers and workload for all seeds, as `loyal lab matrix` does");
    app.add_flag("--too-many-traitors", mix.too_many_traitors,
                 "Run more colluding Byzantine replicas than the cluster tolerates; safety violations are expected");
    app.add_option_function<unsigned>(
           "--state-format",
           [&mix](unsigned format) { mix.state_format = static_cast<consensus::StateFormat>(format); },
           "State format at genesis: 2 or 3. With 2, the first membership change converts the state to format 3 "
           "(default: chosen by the seed)")
        ->check(CLI::Range(2, 3));
    app.add_option("--watches", mix.watches, "Number of watches per client (default: 0 to 2, chosen by the seed)");
    app.add_option(
        "--members", mix.members_every,
        "Make membership changes in seeds that are a multiple of this number; 0 disables them. The default is 17 for "
        "the ordinary mix, 61 for the mutate mix and 0 for the others. In the ordinary mix, --timing, --failure-model, "
        "--uniform, --too-many-traitors and --disk-faults change the default to 0");
    app.add_flag(
        "--basic", mix.basic,
        "Run only the basic workload, without a hostile client, old releases or the check for needless view changes");
    app.add_flag("--disk-faults", mix.disk_faults,
                 "Inject disk faults in every run: I/O errors in one operation out of ten, corruption, data loss and "
                 "rollback to an old image");
    app.add_flag("--throttle", arguments.reduction.throttles,
                 "Make replicas refuse range operations as busy and delay watch events at random during the fault "
                 "phase, as they do under load");
    app.add_option("--prefix", mix.prefix,
                   "With --mix rounds: begin with this schedule, as printed in a replay command, and let the seed "
                   "choose the rest")
        ->delimiter(',');
    add_geography_options(app, mix);
    add_load_options(app, mix.load);
}

// "1,4,7" or "none".
std::optional<std::vector<std::size_t>> parse_keep(const std::string& text) {
    if (text.empty()) {
        return {};
    }
    std::vector<std::size_t> indices;
    if (text == "none") {
        return indices;
    }
    for (const std::string& part : CLI::detail::split(text, ',')) {
        const auto index = parse_number<std::size_t>(part);
        if (!index) {
            throw CLI::ValidationError(
                "--keep", "\"" + part + "\" is not a number; use comma-separated fault indices such as 1,4,7, or none");
        }
        indices.push_back(*index);
    }
    return indices;
}

std::chrono::milliseconds parse_time(const std::string& text) {
    constexpr std::chrono::milliseconds time_max = std::chrono::days(365);
    const auto time_ms = loyal::parse_duration_ms(text, time_max.count());
    if (!time_ms) {
        throw CLI::ValidationError("--time", time_ms.error().message);
    }
    return std::chrono::milliseconds(*time_ms);
}

// Fills in the defaults that depend on other options. Throws CLI::ValidationError if an option would have no effect.
void complete_arguments(Arguments& arguments) {
    Mix& mix = arguments.reduction.mix;
    const auto fault = faults::load_traitor_files(mix.load.fault);
    if (!fault) {
        throw CLI::ValidationError("--fault", fault.error().message);
    }
    mix.load.fault = *fault;
    if (const auto checked = check_mix(mix); !checked) {
        throw CLI::ValidationError(checked.error().message);
    }
    if (!arguments.swarm.guided && mix.kind != MixKind::rounds) {
        throw CLI::ValidationError("--unguided needs --mix rounds");
    }
    mix.geography = mix.geography.value_or(Mix::geography_some);
    if (mix.kind == MixKind::ordinary && !mix.members_every && !mix.timing && !mix.failures && !mix.uniform &&
        !mix.too_many_traitors && !mix.disk_faults) {
        mix.members_every = Mix::members_every_default;
    }
    arguments.reduction.keep = parse_keep(arguments.keep);
    const auto& keep = arguments.reduction.keep;
    if (keep && !keep->empty() && std::ranges::max(*keep) >= make_scenario(arguments.seed, mix).plan.size()) {
        throw CLI::ValidationError("--keep", fmt::format("this seed's plan has no fault {}", std::ranges::max(*keep)));
    }
}

int main_of(int argc, char** argv) {
    Arguments arguments;
    arguments.swarm.jobs = usable_cores();
    CLI::App app(
        "Deterministic simulator of a LoyalKV cluster. It runs the production code on a simulated network, disk and "
        "clock, injects faults and Byzantine behavior, and checks invariants after every step.\n"
        "Example: loyal-sim swarm --seeds 10000");
    loyal::use_help_format(app);
    app.set_version_flag("--version", std::string("loyal-sim ") + LOYAL_VERSION);
    app.require_subcommand(1);

    CLI::App* run_command =
        app.add_subcommand("run", "Run the scenario of one seed\nExample: loyal-sim run --seed 42 --trace");
    add_reduction(*run_command, arguments);
    add_without(*run_command, arguments);
    add_mix(*run_command, arguments);
    run_command->add_flag("--dry-run", arguments.dry_run, "Print the scenario without running it");
    run_command->add_flag("--trace", arguments.trace, "Print every event");
    add_path_option(run_command, "--messages-file", arguments.messages_file,
                    "Write every message to this file, as JSON lines with vector clocks");
    add_path_option(run_command, "--shiviz-file", arguments.shiviz_file,
                    "Write every message to this file, in the format that ShiViz reads");
    run_command->add_flag(
        "-v,--verbose", arguments.verbose,
        "Also print the event count, virtual time, highest view, slowest operation and recovery time");

    CLI::App* swarm_command = app.add_subcommand(
        "swarm",
        "Run many seeds in parallel and report those that fail\nExample: loyal-sim swarm --seeds 10000 --first 1");
    swarm_command
        ->add_option("--seeds", arguments.seeds,
                     "Number of consecutive seeds to run (default: 1000, or no limit with --time)")
        ->check(CLI::PositiveNumber);
    swarm_command->add_option_function<std::string>(
        "--time", [&arguments](const std::string& text) { arguments.time = parse_time(text); },
        "Start no further seed after this time, such as 90s or 10m, and print the seeds that ran");
    swarm_command->add_option("--first", arguments.swarm.first, "First seed to run (default: 1)");
    swarm_command->add_option("--jobs", arguments.swarm.jobs, "Number of worker processes (default: one per core)")
        ->check(CLI::Range(1, 256));
    swarm_command->add_option("--failures", arguments.swarm.failures_max,
                              "Stop after this many failed seeds (default: 0, which runs all seeds)");
    swarm_command->add_flag_callback(
        "--unguided", [&arguments] { arguments.swarm.guided = false; },
        "With --mix rounds: start every seed afresh, instead of continuing schedules that reached rare states");
    add_without(*swarm_command, arguments);
    add_mix(*swarm_command, arguments);

    CLI::App* shrink_command = app.add_subcommand(
        "shrink", "Reduce a failing seed to a smaller scenario that still fails\nExample: loyal-sim shrink --seed 42");
    add_reduction(*shrink_command, arguments);
    add_without(*shrink_command, arguments);
    add_mix(*shrink_command, arguments);
    shrink_command->add_option("--runs", arguments.runs_max, "Maximum number of runs to try (default: 400)");

    RulesArguments rules_arguments;
    const CLI::App* rules_command = add_rules_command(app, rules_arguments);

    crypto::initialize();
    try {
        parse_arguments(app, argc, argv);
        complete_arguments(arguments);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : 2;
    }
    if (rules_command->parsed()) {
        return search_rules(rules_arguments);
    }
    if (run_command->parsed()) {
        return run(arguments);
    }
    return swarm_command->parsed() ? swarm(arguments) : shrink_seed(arguments);
}

}  // namespace
}  // namespace loyal::sim

int main(int argc, char** argv) {
    loyal::exit_on_stop_signals();
    return loyal::sim::main_of(argc, argv);
}
