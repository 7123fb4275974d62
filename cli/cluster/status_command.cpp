// `loyal status`: requests the status of every replica and prints it, together with the health of the cluster.
#include <algorithm>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/cluster/status_report.h"
#include "cli/command.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t status_timeout_ms = 2'000;

Answer<Exit> show_status(const Globals& globals) {
    Connection connection = TRY(connect(globals, {.shared = true}));
    const std::vector<client::ReplicaStatus> answers =
        globals.timeout.empty() ? connection.client->poll_status_sync(status_timeout_ms)
                                : connection.client->status_sync(globals.timeout_or(status_timeout_ms));
    const bool any = std::ranges::any_of(answers, [](const auto& answer) { return answer.reachable; });
    const bool denied = std::ranges::any_of(answers, [](const auto& answer) { return answer.denied; });
    if (!any && denied) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "the replicas do not recognize this client's key; use --as or --key to select another key");
    }
    const ClusterStatus status = cluster_status(connection.client->cluster(), answers);
    if (globals.format == OutputFormat::json) {
        print_json(status_document(status, answers));
    } else {
        print(status_text(status, output_is_terminal() ? error_terminal_columns() : SIZE_MAX));
    }
    return status.health.is_usable() ? Exit::done : Exit::negative;
}

}  // namespace

void add_status_command(CLI::App& app, CommandContext& context) {
    CLI::App* command =
        add_command(app, "status",
                    "Show the status of each replica and of the cluster\n"
                    "It exits with 1 if the cluster cannot commit writes, if that is unknown, or if results may be "
                    "wrong. It waits up to --timeout (default: 2s plus the round trips) for responses",
                    "loyal status\n  loyal status -w json");
    when_chosen(command, context, [&context] { return show_status(context.globals); });
}

}  // namespace loyal::cli
