// `loyal lab live`: serves the lab's interactive web page, backed by the simulator or by real replica processes.
// `loyal lab site`: writes the same lessons as static pages.
#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

#include <cstdlib>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/experiment/lab_commands.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/shell_quote.h"
#include "lab/live/live.h"
#include "lab/live/site.h"

namespace loyal::cli {

namespace {

struct LiveArguments {
    lab::LiveOptions live;
    std::uint16_t port = 0;
    bool no_open = false;
};

// Opens the URL if there is a graphical session. Failures are ignored, because the URL has already been printed.
void open_in_browser(std::string url) {
    if (std::getenv("DISPLAY") == nullptr && std::getenv("WAYLAND_DISPLAY") == nullptr) {
        return;
    }
    std::string program = "xdg-open";
    char* words[] = {program.data(), url.data(), nullptr};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawnattr_init(&attributes);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        ::posix_spawn_file_actions_addopen(&actions, stream, "/dev/null", O_RDWR, 0);
    }
    ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);  // keep Ctrl-C from reaching the browser
    (void)::posix_spawnp(nullptr, words[0], &actions, &attributes, words, environ);
    ::posix_spawn_file_actions_destroy(&actions);
    ::posix_spawnattr_destroy(&attributes);
}

// Fails if --cluster is on the command line. CLI11 also counts LOYAL_CLUSTER as that option, but a variable in the
// environment is not meant for this command in particular, so it only causes a note.
Answer<void> check_no_cluster(const CLI::App& program, const Globals& globals) {
    const char* variable = std::getenv("LOYAL_CLUSTER");
    if (program.count("--cluster") == 0) {
        return {};
    }
    if (variable != nullptr && globals.cluster == variable) {
        print_error(
            "note: the lab starts a temporary cluster and ignores LOYAL_CLUSTER; to view that cluster, run `loyal "
            "console`\n");
        return {};
    }
    return refuse_input(
        fmt::format("`loyal lab live --real` starts a temporary cluster of its own and cannot use --cluster; omit "
                    "that option, or view your cluster with `loyal console --cluster {}`",
                    shell_quoted(globals.cluster)));
}

Answer<Exit> serve_live(const Globals& globals, LiveArguments arguments) {
    if (!arguments.live.name.empty()) {
        arguments.live.text = TRY(lab::scenario_text(arguments.live.name).transform_error(input_failure_of));
    }
    const auto live = TRY(lab::Live::open(arguments.live).transform_error(input_failure_of));
    const auto post = [&live](const std::string& path, const std::string& body) { return live->post(path, body); };
    const lab::WebOptions web{.command = "loyal lab live", .page = lab::Live::page(), .port = arguments.port};
    const auto server = TRY(lab::WebServer::listen(web, post).transform_error(input_failure_of));
    const std::atomic<bool>& stop = catch_interrupt(SecondInterrupt::is_ignored);
    const BrokenPipeAsError broken_pipe;
    if (globals.format == OutputFormat::json) {
        print_json({{"url", server->url()}});
    } else {
        print(server->url() + "\n");
        print_error("The lab is running at this address. Press Ctrl-C to stop it.\n");
    }
    TRY(broken_pipe.flush_optional_output());
    if (!arguments.no_open) {
        open_in_browser(server->url());
    }
    server->run_until(stop);
    return Exit::done;
}

Answer<Exit> export_site(const Globals& globals, const std::filesystem::path& directory) {
    const auto pages = TRY(lab::write_site(directory).transform_error(input_failure_of));
    if (globals.format == OutputFormat::json) {
        print_json({{"directory", directory.string()}, {"pages", pages}});
    } else {
        print(fmt::format("Wrote {} pages. Open {} in a browser, or copy the directory to a web server.\n",
                          pages.size(), (directory / pages.front()).string()));
    }
    return Exit::done;
}

}  // namespace

void add_live_command(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<LiveArguments>();
    CLI::App* live = add_command(group, "live",
                                 "Watch a cluster message by message in a browser\n"
                                 "You can inject faults there, and take lessons and exercises",
                                 "loyal lab live\n  loyal lab live equivocating-primary\n  loyal lab live --real");
    complete_scenarios(add_path_option(
        live, "scenario", arguments->live.name,
        "Scenario name from `loyal lab list`, or the path of a scenario file (default: the start page)"));
    live->add_flag("--real", arguments->live.real,
                   "Run a temporary cluster of real processes instead of the simulator; to view your own cluster, use "
                   "`loyal console`");
    live->add_option("--seed", arguments->live.seed,
                     "Random seed of the simulator (default: the scenario's seed, otherwise 1)")
        ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{INT64_MAX}));
    live->add_option("--port", arguments->port, "TCP port to listen on at 127.0.0.1 (default: any free port)");
    live->add_flag("--no-open", arguments->no_open, "Print the URL without opening a browser");
    when_chosen(live, context, [&context, arguments, program = group.get_parent()]() -> Answer<Exit> {
        if (arguments->live.real) {
            TRY(check_no_cluster(*program, context.globals));
        }
        return serve_live(context.globals, *arguments);
    });
}

void add_site_command(CLI::App& group, CommandContext& context) {
    auto directory = std::make_shared<std::string>();
    CLI::App* site = add_command(group, "site",
                                 "Write the lessons and exercises as static web pages\n"
                                 "The pages work offline",
                                 "loyal lab site ./lessons");
    add_path_option(site, "directory", *directory,
                    "Directory for the pages. It is created if necessary, and other files in it are kept")
        ->required();
    when_chosen(site, context, [&context, directory] { return export_site(context.globals, *directory); });
}

}  // namespace loyal::cli
