#include "cli/experiment/placement_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "cli/cluster/ssh_cluster.h"
#include "cli/experiment/operator.h"
#include "cli/terminal/shell_quote.h"
#include "lab/run/placement.h"

namespace loyal::cli {

CLI::Option* add_host_options(CLI::App* command, PlacementArguments& arguments) {
    CLI::Option* hosts =
        command
            ->add_option("--hosts", arguments.hosts,
                         "Comma-separated hosts for --ssh, as HOST, USER@HOST or an alias of ssh; a cluster of N "
                         "replicas uses the first N")
            ->delimiter(',')
            ->allow_extra_args(false);
    CLI::Option* ssh = add_ssh_options(command, arguments.ssh,
                                       "Run real replicas on --hosts, and the clients on this machine. The lab copies "
                                       "loyald to the hosts, and removes everything afterwards");
    hosts->needs(ssh);
    command
        ->add_option("--base-port", arguments.base_port,
                     "Base port P: replica N listens on P+N (peers), P+100+N (clients) and P+200+N (HTTP)")
        ->check(CLI::Range(1, 65'300))
        ->capture_default_str()
        ->needs(ssh);
    return ssh;
}

Answer<std::shared_ptr<lab::Placement>> placement_of(const Globals& globals, const PlacementArguments& arguments) {
    if (!arguments.attach && !arguments.ssh.enabled) {
        return nullptr;
    }
    auto placement = std::make_shared<lab::Placement>();
    if (arguments.attach) {
        const config::Cluster cluster = TRY(Operator::open(globals)).cluster();
        placement->attached = TRY(client_options_of(cluster, key_path_of(globals, cluster, "admin")));
        // After a membership change, some members may run elsewhere.
        placement->ssh = cluster.as_changed ? std::nullopt : TRY(ssh_layout_of(cluster));
    } else {
        placement->ssh = TRY(
            config::new_ssh_layout(arguments.hosts, arguments.ssh.directory.value_or(".")).transform_error(failure_of));
        placement->base_port = arguments.base_port;
    }
    return placement;
}

std::string host_options_text(const PlacementArguments& arguments) {
    if (!arguments.ssh.enabled) {
        return "";
    }
    std::string text = fmt::format(" --hosts {} --ssh", fmt::join(arguments.hosts, ","));
    text += arguments.ssh.directory ? " --ssh-dir=" + shell_quoted(*arguments.ssh.directory) : "";
    const bool is_default = arguments.base_port == PlacementArguments().base_port;
    return text + (is_default ? "" : fmt::format(" --base-port {}", arguments.base_port));
}

}  // namespace loyal::cli
