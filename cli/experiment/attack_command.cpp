// `loyal lab attack`: searches for a run in which a modified protocol fails, and explains that run.
#include <filesystem>
#include <fstream>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/duration.h"
#include "cli/experiment/lab_commands.h"
#include "cli/terminal/completed_words.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/shell_quote.h"
#include "consensus/rules.h"
#include "lab/attack/attack_report.h"

namespace loyal::cli {

namespace {

struct AttackArguments {
    lab::AttackSearch search;
    std::string time = "60s", replay, out;
    bool messages = false, shiviz = false;
};

Result<lab::AttackReport> replay_attack_file(const std::string& path) {
    constexpr std::uintmax_t bytes_max = 1U << 16U;
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    std::ifstream file;
    if (!error && size <= bytes_max) {
        file.open(path, std::ios::binary);
    }
    const auto report = file.is_open() ? lab::replay_attack({std::istreambuf_iterator<char>(file), {}})
                                       : fail(Errc::invalid_argument, error              ? error.message()
                                                                      : size > bytes_max ? "it is too large"
                                                                                         : "it cannot be opened");
    return report ? report
                  : fail(Errc::invalid_argument,
                         fmt::format("cannot replay {}: {}; give the attack.json that `loyal lab attack` saved", path,
                                     report.error().message));
}

// Shows an updating line on a terminal, and otherwise one line per phase.
Result<lab::AttackReport> search_with_progress(const AttackArguments& arguments, bool quiet) {
    constexpr std::uint64_t time_ms_max = 24ULL * 3'600'000;
    lab::AttackSearch search = arguments.search;
    if (search.change.empty() && search.traitor_file.empty()) {
        return fail(Errc::invalid_argument,
                    "name a rule from `loyal lab rules`, a quorum size such as quorum=2, or a --traitor file");
    }
    const auto time_ms = parse_duration_ms(arguments.time, time_ms_max);
    if (!time_ms || *time_ms == 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("--time {}: expected a duration from 1ms to 24h, such as 5m", arguments.time));
    }
    search.time_ms = *time_ms;
    ProgressLine line;
    search.progress = [&](const lab::AttackProgress& progress) {
        const char* phase = progress.is_shrinking ? "Found an attack; shrinking it" : "Searching";
        if (line.due()) {
            line.show(fmt::format("{}: {} runs, {:.0f} % of {}", phase, progress.runs, 100 * progress.time_used,
                                  arguments.time));
        } else if (!line.visible() && !quiet && progress.runs == 1) {
            print_error(fmt::format("{}, for at most {}\n", phase, arguments.time));
        }
    };
    return lab::find_attack(search);
}

Answer<void> save_attack(const lab::AttackReport& report, const std::filesystem::path& directory,
                         const AttackArguments& arguments) {
    TRY(make_out_directory(directory));
    const FileHandle lock = lock_out_directory(directory);
    // The files of an earlier attack must not pass for those of this one.
    for (const char* name : {"story.txt", "player.html", "trace.txt", "messages.jsonl", "messages-2.jsonl",
                             "shiviz.log", "shiviz-2.log"}) {
        std::error_code ignored;
        std::filesystem::remove(directory / name, ignored);
    }
    for (const auto& [name, content] : report.files) {
        TRY(write_text(directory / name, content, Secrecy::owner_only));
    }
    for (std::size_t i = 0; i < report.runs.size() && (arguments.messages || arguments.shiviz); ++i) {
        const auto path_if = [&](bool is_wanted, const char* stem, const char* extension) {
            return is_wanted ? directory / fmt::format("{}{}.{}", stem, i == 0 ? "" : "-2", extension) : "";
        };
        TRY(lab::export_attack_messages(report.runs[i], path_if(arguments.messages, "messages", "jsonl"),
                                        path_if(arguments.shiviz, "shiviz", "log"))
                .transform_error(failure_of));
    }
    return {};
}

Answer<Exit> run_attack(const Globals& globals, const AttackArguments& arguments) {
    const bool json = globals.format == OutputFormat::json;
    if (!arguments.out.empty()) {
        TRY(make_out_directory(arguments.out));
    }
    const lab::AttackReport report =
        TRY((arguments.replay.empty() ? search_with_progress(arguments, json) : replay_attack_file(arguments.replay))
                .transform_error(input_failure_of));
    const std::filesystem::path directory = arguments.out.empty() ? "loyal-lab/" + report.name : arguments.out;
    // The files come first, because printing kills the process if the output has no reader.
    const Answer<void> saved = report.found ? save_attack(report, directory, arguments) : Answer<void>();
    print(json ? report.json : fmt::format("{}\n", fmt::join(report.lines, "\n")));
    TRY(saved);
    TRY(finish_output());
    if (!report.warning.empty()) {
        print_error(report.warning + "\n");
    }
    if (report.found && !json) {
        print_error("\n");
        if (report.files.size() > 1) {
            print_error(fmt::format("Watch it:  {}\n", (directory / "player.html").string()));
        }
        print_error(fmt::format("Replay it: loyal lab attack --replay {}\n",
                                shell_quoted((directory / "attack.json").string())));
    }
    return report.found ? Exit::done : Exit::negative;
}

}  // namespace

void add_attack_command(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<AttackArguments>();
    lab::AttackSearch& search = arguments->search;
    CLI::App* attack = add_command(group, "attack",
                                   "Remove a rule, and find the attack that it prevents\n"
                                   "It searches in the simulator, and explains the attack in at most 15 lines. It "
                                   "exits with code 0 if it found an attack, and 1 if not",
                                   "loyal lab attack second-round\n  loyal lab attack quorum=4 --replicas 7\n  "
                                   "loyal lab attack --traitor my.toml --time 5m");
    CLI::Option* change =
        attack->add_option("change", search.change, "Rules to remove, from `loyal lab rules`, or a size as quorum=N")
            ->check(completed_words(consensus::rule_switches()));
    CLI::Option* traitor =
        add_path_option(attack, "--traitor", search.traitor_file, "Traitor file that the traitors of every run follow");
    CLI::Option* replicas =
        attack
            ->add_option("--replicas", search.replicas,
                         "Cluster size, from 4 to 13; the search then tries only round-by-round schedules (default: 4 "
                         "if the quorum changes, otherwise various sizes)")
            ->excludes(traitor);
    CLI::Option* time =
        attack->add_option("--time", arguments->time, "Time limit for the search, and again for shrinking the attack")
            ->capture_default_str();
    CLI::Option* seed = attack->add_option("--seed", search.first_seed, "Random seed of the first run")
                            ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{INT64_MAX}).description(""))
                            ->capture_default_str();
    CLI::Option* jobs =
        attack->add_option("--jobs", search.jobs, "Number of parallel processes (default: 0, one per CPU core)")
            ->check(CLI::Range(0, 256));
    add_path_option(attack, "--replay", arguments->replay,
                    "Repeat the attack in this attack.json, instead of searching")
        ->excludes(change, traitor, replicas, time, seed, jobs);
    add_path_option(attack, "--out", arguments->out,
                    "Output directory for story.txt, player.html, attack.json and trace.txt (default: "
                    "./loyal-lab/attack-CHANGE)");
    attack->add_flag("--messages", arguments->messages,
                     "Write every message to messages.jsonl in the output directory, with vector clocks, and those "
                     "of the replay with the rule to messages-2.jsonl");
    attack->add_flag("--shiviz", arguments->shiviz,
                     "Write the same messages to shiviz.log and shiviz-2.log, for ShiViz");
    when_chosen(attack, context, [&context, arguments] { return run_attack(context.globals, *arguments); });
}

}  // namespace loyal::cli
