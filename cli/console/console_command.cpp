// `loyal console`: serves a read-only web page about a running cluster.
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/console/console_server.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"

namespace loyal::cli {

namespace {

struct ConsoleArguments {
    std::uint16_t port = 0;
    std::string prefix;
};

Answer<Exit> serve_console(const Globals& globals, const ConsoleArguments& arguments) {
    const Bytes prefix = bytes_of(arguments.prefix);
    if (!prefix.empty()) {
        TRY(check_key(prefix));
    }
    const auto server = TRY(ConsoleServer::start(globals, prefix, arguments.port));
    const std::atomic<bool>& stop = catch_interrupt(SecondInterrupt::ends_program);
    const BrokenPipeAsError broken_pipe;
    if (globals.format == OutputFormat::json) {
        print_json({{"url", server->url()}});
    } else {
        print(server->url() + "\n");
    }
    TRY(broken_pipe.flush_optional_output());
    if (globals.format != OutputFormat::json) {
        print_error(
            "Open this URL in a browser, and keep it private: it holds the access token. Ctrl-C stops the console.\n");
    }
    while (!stop) {
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    return Exit::done;
}

}  // namespace

void add_console_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<ConsoleArguments>();
    CLI::App* command =
        add_command(app, "console",
                    "Serve a read-only web page about the cluster\n"
                    "The page is on 127.0.0.1, and shows the health, members, evidence and keys. It authenticates as "
                    "client \"admin\" by default",
                    "loyal console\n  loyal console --as alice --prefix alice/ --keyring alice.keyring --port 8400");
    command->add_option("--port", arguments->port, "TCP port to listen on at 127.0.0.1 (default: any free port)");
    command->add_option("--prefix", arguments->prefix,
                        "Open the key browser at this prefix, for a client that may not read all keys");
    when_chosen(command, context, [&context, arguments] { return serve_console(context.globals, *arguments); });
}

}  // namespace loyal::cli
