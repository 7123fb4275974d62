// `loyal demo`: opens the shell and the console on a temporary cluster, optionally with Byzantine replicas.
#include <cstdlib>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/signals.h"
#include "base/text/numbers.h"
#include "cli/cluster/init_options.h"
#include "cli/cluster/replica_control.h"
#include "cli/command.h"
#include "cli/console/console_server.h"
#include "cli/demo/disposable_run.h"
#include "cli/experiment/fault_words.h"
#include "cli/experiment/operator.h"
#include "cli/shell/shell_command.h"
#include "cli/terminal/words.h"
#include "config/epochs.h"
#include "config/fault_model_names.h"

namespace loyal::cli {
namespace {

struct DemoArguments {
    config::InitOptions cluster;
    std::vector<std::string> traitors;
    std::uint16_t port = 0;
    bool keep_going = false;
};

struct DemoTraitors {
    std::uint16_t count = 0;
    std::vector<std::string> behavior;  // The arguments of `loyal traitor` after the IDs.
};

Answer<std::vector<DemoTraitors>> parse_demo_traitors(const DemoArguments& arguments) {
    std::vector<DemoTraitors> groups;
    std::size_t total = 0;
    for (const std::string& text : arguments.traitors) {
        DemoTraitors group;
        if (const auto [count, rest] = parse_leading_number<std::uint16_t>(text); count && rest.starts_with(':')) {
            group.count = *count;
            group.behavior = TRY(split_words(rest.substr(1)));
        }
        if (group.behavior.empty()) {
            return refuse_input(
                fmt::format("--traitors {}: expected COUNT:BEHAVIOR, such as 1:equivocate; `loyal help traitor` lists "
                            "the behaviors",
                            text));
        }
        total += group.count;
        if (group.count > 0) {
            groups.push_back(std::move(group));
        }
    }
    if (total > arguments.cluster.replicas) {
        return refuse_input(fmt::format("--traitors: {} traitors are more than the {} replicas; raise --replicas",
                                        total, arguments.cluster.replicas));
    }
    return groups;
}

// Returns true if the user typed an option that refers to another cluster. Values from the environment do not count.
bool selects_another_cluster(const Globals& globals) {
    const auto is_typed = [](const std::string& value, const std::string& absent, const char* variable) {
        const char* inherited = std::getenv(variable);
        return value != absent && (inherited == nullptr || value != inherited);
    };
    return !globals.key.empty() || is_typed(globals.cluster, Globals().cluster, "LOYAL_CLUSTER") ||
           is_typed(globals.keyring, "", "LOYAL_KEYRING");
}

Answer<config::Cluster> start_demo_cluster(const Globals& globals, config::InitOptions options) {
    options.base_port = 0;
    options.experiments = true;
    config::InitReport created = TRY(config::init_cluster(globals.cluster, options).transform_error(failure_of));
    for (const std::string& warning : created.warnings) {
        print_error("warning: " + warning + "\n");
    }
    const UpResult result = TRY(bring_up(created.cluster, globals, {}));
    if (!result.deaths.empty()) {
        print_error(result.deaths.front());
        return refuse(Exit::negative, "replica_died",
                      fmt::format("{} of {} replicas failed to start; see the log above", result.deaths.size(),
                                  options.replicas));
    }
    if (!result.serving) {
        return refuse(
            Exit::not_applied, "unavailable",
            fmt::format("no quorum of replicas is serving requests{}{}", result.why.empty() ? "" : ": ", result.why));
    }
    return std::move(created.cluster);
}

// The console's threads must not receive a signal that a command in the shell has deferred, as `cluster reset` does.
Answer<std::unique_ptr<ConsoleServer>> start_demo_console(const Globals& globals, std::uint16_t port) {
    const BlockedSignals blocked;
    return ConsoleServer::start(globals, {}, port);
}

// Runs `loyal traitor` for each group, which prints its own results and errors.
Answer<Exit> inject_demo_traitors(const Globals& globals, const std::vector<DemoTraitors>& groups) {
    const Operator admin = TRY(Operator::open(globals));
    const ReplicaNumbers primary = TRY(admin.ids_of("primary"));
    std::size_t next = primary.front();
    const ShellScope scope{globals, "--traitors: "};
    for (const DemoTraitors& group : groups) {
        std::vector<std::size_t> ids;
        while (ids.size() < group.count) {
            ids.push_back(next++ % admin.replicas().size());
        }
        std::vector<std::string> words{"traitor", fmt::format("{}", fmt::join(ids, ","))};
        words.insert(words.end(), group.behavior.begin(), group.behavior.end());
        if (const int exit = run(words, &scope); exit != 0) {
            return static_cast<Exit>(exit);
        }
    }
    return Exit::done;
}

void print_demo_welcome(const Globals& globals, const config::Cluster& cluster, const std::string& url) {
    if (globals.format == OutputFormat::json) {
        print_json({{"directory", globals.cluster}, {"cluster_id", cluster.cluster_id.hex()}, {"url", url}});
        return;
    }
    print(
        fmt::format("Started {} replicas: {} fault model, tolerates {} faulty.\n"
                    "  Console:    {}\n"
                    "  Directory:  {} (deleted on exit)\n",
                    cluster.replicas.size(), config::fault_model_name(cluster), cluster.membership().quorum().f, url,
                    globals.cluster));
    if (input_is_terminal()) {
        print(
            "\nTry:\n"
            "  put greeting hello         write a key\n"
            "  get greeting --responses   compare the replicas' responses\n"
            "  status                     check the cluster's health\n"
            "  fault report               see what each traitor did\n"
            "  help traitor               list the ways to make a replica Byzantine\n"
            "  cluster reset              start over, without data or traitors\n\n");
    }
}

Answer<Exit> run_demo_session(Globals globals, const std::filesystem::path& directory, const DemoArguments& arguments,
                              const std::vector<DemoTraitors>& traitors) {
    // The environment describes the user's own cluster.
    for (const char* variable : {"LOYAL_KEY", "LOYAL_KEYRING", "LOYAL_CONNECT_TO", config::cache_directory_variable}) {
        (void)::unsetenv(variable);
    }
    (void)::setenv("LOYAL_CLUSTER", directory.c_str(), 1);
    globals.cluster = directory;
    globals.keyring.clear();
    Globals setup;  // --as and --timeout apply only to the user's commands.
    setup.cluster = globals.cluster;
    setup.format = globals.format;

    const config::Cluster cluster = TRY(start_demo_cluster(setup, arguments.cluster));
    const auto console = TRY(start_demo_console(setup, arguments.port));
    if (Answer<Exit> injected = inject_demo_traitors(setup, traitors); injected != Exit::done) {
        return injected;
    }
    print_demo_welcome(globals, cluster, console->url());
    TRY(finish_output());
    return run_shell(globals, arguments.keep_going);
}

Answer<Exit> run_demo(const CommandContext& context, const DemoArguments& arguments) {
    if (context.in_shell) {
        return refuse_input("`loyal demo` cannot be started from inside the shell; type `exit` first");
    }
    if (selects_another_cluster(context.globals)) {
        return refuse_input(
            "`loyal demo` creates its own cluster and keys; omit --cluster, --key and --keyring, or use `loyal shell`");
    }
    const std::vector<DemoTraitors> traitors = TRY(parse_demo_traitors(arguments));
    return run_disposable([&](const std::filesystem::path& directory) {
        const Answer<Exit> exit = run_demo_session(context.globals, directory, arguments, traitors);
        if (!exit) {
            print_error(describe(exit.error(), context.globals.format == OutputFormat::json));
        }
        return exit ? *exit : exit.error().exit;
    });
}

}  // namespace

void add_demo_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<DemoArguments>();
    CLI::App* command = add_command(app, "demo",
                                    "Start a temporary cluster for experiments\n"
                                    "It opens the console and the shell, and deletes the cluster on exit",
                                    "loyal demo\n  loyal demo --replicas 7 --traitors 2:collude\n"
                                    "  loyal demo --replicas 3 --fault-model crash-stop < commands.txt");
    command->add_option("--replicas", arguments->cluster.replicas, "Number of replicas, from 3 to 31")
        ->capture_default_str();
    add_fault_model_option(command, arguments->cluster);
    command
        ->add_option("--traitors", arguments->traitors,
                     "Give COUNT replicas, starting with the primary, a behavior from `loyal help traitor`. Repeat the "
                     "option to give the next replicas another behavior")
        ->type_name("COUNT:BEHAVIOR")
        ->check(completed_faults())
        ->allow_extra_args(false);
    command->add_option("--port", arguments->port, "TCP port of the console at 127.0.0.1 (default: any free port)");
    add_keep_going_option(command, arguments->keep_going);
    when_chosen(command, context, [&context, arguments] { return run_demo(context, *arguments); });
}

}  // namespace loyal::cli
