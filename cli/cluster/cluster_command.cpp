// `loyal cluster` (init, up, down, reset, wipe, logs): creates, starts, stops and deletes a cluster on this machine or
// over SSH, and shows replica logs.
#include <unistd.h>

#include <algorithm>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "cli/cluster/assemble_command.h"
#include "cli/cluster/cluster_removal.h"
#include "cli/cluster/cluster_reset.h"
#include "cli/cluster/gateway_control.h"
#include "cli/cluster/init_options.h"
#include "cli/cluster/replica_control.h"
#include "cli/cluster/restore_check_command.h"
#include "cli/cluster/ssh_cluster.h"
#include "cli/command.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/log_view.h"
#include "cli/terminal/replica_numbers.h"
#include "cli/terminal/shell_quote.h"
#include "config/fault_model_names.h"
#include "config/processes.h"
#include "consensus/quorum.h"

namespace loyal::cli {

namespace fs = std::filesystem;
namespace {

constexpr std::uint64_t down_grace_ms = 10'000;

struct ClusterArguments {
    std::string directory;
    InitArguments init;
    SshArguments ssh;
    std::vector<std::uint16_t> only;
    bool gateway = false;
    GatewayArguments gateway_settings;
    bool yes = false;
    bool keep_keys = false;
};

fs::path cluster_directory_of(const Globals& globals, const std::string& directory) {
    return directory.empty() ? globals.cluster : directory;
}

fs::path file_of(const fs::path& path) {
    return path.extension() == ".toml" ? path : path / "cluster.toml";
}

Answer<config::Cluster> create(const fs::path& directory, InitArguments& arguments) {
    // `up` would copy the new cluster's keys to those hosts.
    std::error_code ignored;
    if (fs::exists(config::ssh_layout_path(directory), ignored) && !fs::exists(file_of(directory), ignored)) {
        return refuse(Exit::usage, "conflict",
                      fmt::format("{} lists the hosts of an earlier cluster; remove its replicas there, and then the "
                                  "file",
                                  config::ssh_layout_path(directory).string()));
    }
    TRY(take_clients(arguments));
    TRY(check_tolerates_a_fault(arguments.options.fault_model, arguments.options.replicas, arguments.fewer_faults)
            .transform_error(failure_of));
    config::InitReport report = TRY(config::init_cluster(directory, arguments.options).transform_error(failure_of));
    for (const std::string& warning : report.warnings) {
        print_error("warning: " + warning + "\n");
    }
    return std::move(report.cluster);
}

Json address_json(const config::ReplicaEntry& replica) {
    return Json{{"id", replica.id},
                {"advertise", replica.advertise},
                {"peer_port", replica.peer_port},
                {"client_port", replica.client_port},
                {"http_port", replica.http_port}};
}

std::string addresses_of(const config::ReplicaEntry& replica) {
    const bool v6 = replica.advertise.contains(':');
    const std::string host = v6 ? "[" + replica.advertise + "]" : replica.advertise;
    return fmt::format("{0}  peers {1}  clients {2}  http {3}", host, replica.peer_port, replica.client_port,
                       replica.http_port);
}

Answer<Exit> init(const Globals& globals, ClusterArguments& arguments) {
    const fs::path directory = cluster_directory_of(globals, arguments.directory);
    const config::Cluster cluster = TRY(create(directory, arguments.init));
    const consensus::Quorum quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    if (globals.format == OutputFormat::json) {
        Json replicas = Json::array();
        for (const config::ReplicaEntry& replica : cluster.replicas) {
            replicas.push_back(address_json(replica));
        }
        print_json(Json{{"directory", directory.string()},
                        {"cluster_id", cluster.cluster_id.hex()},
                        {"fault_model", config::name_of(cluster.fault_model)},
                        {"n", quorum.n},
                        {"f", quorum.f},
                        {"quorum", quorum.q},
                        {"experiments", cluster.experiments},
                        {"replicas", replicas}});
        return Exit::done;
    }
    print(fmt::format("{}: a cluster of {} replicas, {} fault model, tolerates {} faulty, quorum {}{}\n",
                      directory.string(), quorum.n, config::fault_model_name(cluster), quorum.f, quorum.q,
                      cluster.experiments ? ", experiments allowed" : ""));
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        print(fmt::format("  replica {}  {}\n", replica.id, addresses_of(replica)));
    }
    print(fmt::format("start it with: loyal cluster up {}\n", directory.string()));
    return Exit::done;
}

// Fails if the creation options given to `up` contradict the existing cluster, instead of silently ignoring them.
Answer<void> check_same(const config::Cluster& cluster, const InitArguments& init) {
    const auto check = [&](const char* option, bool same, const std::string& existing) -> Answer<void> {
        if (same || !init.has(option)) {
            return {};
        }
        return refuse(
            Exit::usage, "conflict",
            fmt::format("{0} already holds a cluster with {1}, which conflicts with {2}; omit that option, or "
                        "delete the cluster with `loyal cluster wipe {0}`",
                        cluster.directory.string(), existing, option));
    };
    const config::InitOptions& wanted = init.options;
    TRY(check("--replicas", wanted.replicas == cluster.replicas.size(),
              fmt::format("{} replicas", cluster.replicas.size())));
    TRY(check("--fault-model", wanted.fault_model == cluster.fault_model,
              fmt::format("the {} fault model", config::fault_model_name(cluster))));
    TRY(check(init.model_selects_crash_mode() ? "--fault-model" : "--crash-mode",
              wanted.crash_mode == cluster.crash_mode,
              cluster.crash_mode == config::CrashMode::stop ? "crash mode stop" : "crash mode recovery"));
    TRY(check("--history-revisions", wanted.history_revisions == cluster.history_revisions,
              fmt::format("{} revisions of history", cluster.history_revisions)));
    TRY(check("--checkpoint-interval", wanted.checkpoint_interval == cluster.checkpoint_interval,
              fmt::format("a checkpoint every {} blocks", cluster.checkpoint_interval)));
    const config::Cluster& founded = cluster.founded();
    const auto has_wanted_port = [&wanted](const config::ReplicaEntry& each) {
        return wanted.base_port == 0 || each.peer_port == wanted.base_port + each.id;
    };
    TRY(check("--base-port", std::ranges::all_of(founded.replicas, has_wanted_port), "other ports"));
    TRY(check("--hosts", std::ranges::equal(wanted.hosts, founded.replicas, {}, {}, &config::ReplicaEntry::advertise),
              "other hosts"));
    for (const config::ClientRequest& client : wanted.clients) {
        const auto is_wanted = [&client](const config::ClientEntry& each) {
            return each.name == client.name && each.rights == client.rights;
        };
        TRY(check("--client", std::ranges::any_of(founded.clients, is_wanted),
                  "other initial clients (`loyal auth` changes them)"));
    }
    return check("--experiments", wanted.experiments == cluster.experiments,
                 cluster.experiments ? "experiments enabled" : "experiments disabled");
}

void print_lines(const Globals& globals, const std::vector<ReplicaLine>& lines,
                 const std::optional<GatewayLine>& gateway, Json document) {
    if (globals.format == OutputFormat::json) {
        document["replicas"] = Json::array();
        for (const ReplicaLine& line : lines) {
            Json row = address_json(line.entry);
            if (!line.entry.name.empty()) {
                row["name"] = line.entry.name;
            }
            row["pid"] = line.pid ? Json(*line.pid) : Json();
            row["state"] = line.state;
            if (line.stopped_for_good) {
                row["stopped_for_good"] = true;
            }
            document["replicas"].push_back(row);
        }
        if (gateway) {
            document["gateway"] = Json{{"pid", gateway->pid}, {"url", gateway->url}};
        }
        print_json(document);
        return;
    }
    for (const ReplicaLine& line : lines) {
        print(fmt::format("replica {}  pid {:<8} {}  {}{}\n", line.entry.id, line.pid ? std::to_string(*line.pid) : "-",
                          addresses_of(line.entry), line.stopped_for_good ? "stopped for good" : line.state,
                          line.entry.name.empty() ? "" : "  (" + line.entry.name + ")"));
    }
    if (gateway) {
        print(fmt::format("gateway    pid {:<8} {}\n", gateway->pid, gateway->url));
    }
}

Answer<config::Cluster> load_or_create(const Globals& globals, ClusterArguments& arguments) {
    const fs::path directory = cluster_directory_of(globals, arguments.directory);
    std::error_code ignored;
    if (!fs::exists(file_of(directory), ignored) && arguments.init.any()) {
        return create(directory, arguments.init);
    }
    Answer<config::Cluster> cluster = load_cluster_of(directory);
    if (cluster) {
        TRY(take_clients(arguments.init));
        TRY(check_same(*cluster, arguments.init));
    } else if (!fs::exists(file_of(directory), ignored)) {
        cluster.error().message =
            fmt::format("there is no cluster in {}; `loyal cluster up {} --replicas 4` creates and starts one",
                        directory.string(), directory.string());
    }
    return cluster;
}

Answer<void> wipe_directory(const config::Cluster& cluster, bool keep_keys) {
    TRY(delete_cluster(cluster, keep_keys));
    (void)::unlink(config::ssh_layout_path(cluster.directory).c_str());
    (void)::rmdir(cluster.directory.c_str());  // if it is empty
    return {};
}

Answer<UpResult> start_replicas(const config::Cluster& cluster, const Globals& globals,
                                const std::vector<MemberNumber>& only) {
    const auto layout = TRY(ssh_layout_of(cluster));
    return layout ? bring_up_on_hosts(cluster, *layout, globals, only) : bring_up(cluster, globals, only);
}

using StartedCluster = std::pair<config::Cluster, UpResult>;

Answer<StartedCluster> start_cluster(const Globals& globals, ClusterArguments& arguments) {
    config::Cluster cluster = TRY(load_or_create(globals, arguments));
    (void)catch_interrupt(SecondInterrupt::ends_program);
    UpResult result = TRY(start_replicas(cluster, globals, numbers_of(arguments.only)));
    return StartedCluster{std::move(cluster), std::move(result)};
}

// Handles `up --ssh`. A new cluster that fails to start is deleted, so that the command can be repeated with other
// hosts.
Answer<StartedCluster> start_cluster_over_ssh(const Globals& globals, ClusterArguments& arguments) {
    const fs::path directory = cluster_directory_of(globals, arguments.directory);
    config::InitOptions& options = arguments.init.options;
    if (options.base_port == 0) {
        return refuse_input("--base-port 0 finds free ports only on this machine; with --ssh, give a port");
    }
    const config::SshLayout layout =
        TRY(config::new_ssh_layout(options.hosts, arguments.ssh.directory.value_or(".")).transform_error(failure_of));
    options.hosts = TRY(config::addresses_of_hosts(layout).transform_error(failure_of));
    options.replicas = arguments.init.has("--replicas") ? options.replicas : options.hosts.size();
    std::error_code ignored;
    if (fs::exists(file_of(directory), ignored)) {
        const auto known = TRY(load_cluster_of(directory).and_then(ssh_layout_of));
        if (!known || known->hosts != layout.hosts || (arguments.ssh.directory && known->parent != layout.parent)) {
            return refuse(Exit::usage, "conflict",
                          fmt::format("{0} already holds a cluster that was created {1}; choose another directory, or "
                                      "delete the cluster with `loyal cluster wipe {0}`",
                                      directory.string(), known ? "with other --hosts or --ssh-dir" : "without --ssh"));
        }
        return start_cluster(globals, arguments);
    }
    const bool had_keys = fs::exists(directory / "keys", ignored);
    (void)catch_interrupt(SecondInterrupt::ends_program);
    config::Cluster cluster = TRY(create(directory, arguments.init));
    Answer<UpResult> result =
        config::save_ssh_layout(cluster.directory, layout).transform_error(failure_of).and_then([&] {
            return bring_up_on_hosts(cluster, layout, globals, numbers_of(arguments.only),
                                     OnFailure::caller_deletes_cluster);
        });
    if (!result) {
        (void)wipe_directory(cluster, had_keys);
        return std::unexpected(std::move(result.error()));
    }
    return StartedCluster{std::move(cluster), std::move(*result)};
}

// Prints why replicas failed to start, and returns the exit status of the command that started them.
Answer<Exit> report_start(const Globals& globals, const UpResult& result) {
    for (const std::string& death : result.deaths) {
        print_error(death);
    }
    if (!result.serving && result.quorum_possible) {
        return refuse(
            Exit::not_applied, "unavailable",
            fmt::format(
                "no quorum of replicas is serving requests{}{}; see `loyal status` and `loyal cluster logs` for "
                "details. The replicas that started are still running; stop them with `loyal cluster down`.",
                result.why.empty() ? "" : ": ", result.why));
    }
    if (!result.deaths.empty()) {
        const auto refusals = std::ranges::count(result.replicas, true, &ReplicaLine::stopped_for_good);
        if (refusals == std::ssize(result.deaths) && globals.format != OutputFormat::json) {
            return Exit::negative;  // The messages printed above already explain the failure.
        }
        return refuse(Exit::negative, "replica_died",
                      "some replicas failed to start (see their logs above); the others are still running");
    }
    if (!result.why.empty() && !result.serving) {
        print_error(fmt::format("note: could not check whether a quorum is serving requests: {}\n", result.why));
    }
    return Exit::done;
}

Answer<Exit> up(const Globals& globals, ClusterArguments& arguments) {
    if (arguments.gateway && globals.raw_values) {
        return refuse_input("--gateway cannot be combined with --raw-values; run `loyal-gateway --raw-values` instead");
    }
    const auto [cluster, result] =
        TRY(arguments.ssh.enabled ? start_cluster_over_ssh(globals, arguments) : start_cluster(globals, arguments));
    if (interrupt_signal() != 0) {
        print_lines(globals, result.replicas, std::nullopt, Json{{"serving", result.serving}});
        return refuse_interrupted("interrupted; the replicas keep running until you run `loyal cluster down " +
                                  shell_quoted(cluster.directory.string()) + "`");
    }
    std::optional<GatewayLine> gateway;
    if (arguments.gateway) {
        gateway = TRY(bring_gateway_up(cluster, globals, arguments.gateway_settings));
    }
    print_lines(globals, result.replicas, gateway, Json{{"serving", result.serving}});
    if (result.serving && arguments.only.empty() && globals.format != OutputFormat::json) {
        // Scripts parse standard output as one line per process.
        TRY(finish_output());
        const fs::path directory = cluster_directory_of(globals, arguments.directory);
        const bool is_default = directory == Globals().cluster && std::getenv("LOYAL_CLUSTER") == nullptr;
        print_error(fmt::format("to view the cluster in a browser, run: loyal console{}\n",
                                is_default ? "" : " --cluster " + shell_quoted(directory.string())));
    }
    return report_start(globals, result);
}

Answer<Exit> down(const Globals& globals, const ClusterArguments& arguments) {
    const config::Cluster cluster = TRY(load_cluster_of(cluster_directory_of(globals, arguments.directory)));
    const Answer<std::optional<GatewayLine>> gateway =
        arguments.only.empty() ? bring_gateway_down(cluster) : std::optional<GatewayLine>();
    const auto layout = TRY(ssh_layout_of(cluster));
    const std::vector<MemberNumber> only = numbers_of(arguments.only);
    const std::uint64_t grace_ms = globals.timeout_or(down_grace_ms);
    const std::vector<ReplicaLine> lines =
        TRY(layout ? bring_down_on_hosts(cluster, *layout, only, grace_ms) : bring_down(cluster, only, grace_ms));
    print_lines(globals, lines, gateway.value_or(std::nullopt), Json::object());
    std::string left = gateway ? "" : gateway.error().message;
    for (const ReplicaLine& line : lines) {
        left += (left.empty() || line.not_stopped.empty() ? "" : "\n") + line.not_stopped;
    }
    return left.empty() ? Exit::done : Answer<Exit>(refuse(Exit::internal, "system", left));
}

bool confirmed(const fs::path& directory, std::string_view word) {
    print_error(fmt::format("This permanently deletes the cluster in {} and all its data. Type \"{}\" to continue: ",
                            directory.string(), word));
    std::string typed;
    return std::getline(std::cin, typed) && typed == word;
}

Answer<Exit> reset_cluster(Globals globals, const ClusterArguments& arguments) {
    const fs::path directory = cluster_directory_of(globals, arguments.directory);
    const config::Cluster shown = TRY(load_resettable_cluster(directory));
    if (!arguments.yes && !(input_is_terminal() && confirmed(shown.directory, "reset"))) {
        return refuse_input(
            "nothing was reset: confirm with --yes, or by typing \"reset\" at the prompt on a terminal");
    }
    const config::Cluster old = TRY(load_resettable_cluster(directory));  // It may have changed during the prompt.
    if (globals.session != nullptr) {
        globals.session->forget();
    }
    const config::Cluster cluster = TRY(replace_cluster(old));
    if (globals.format != OutputFormat::json) {
        print(fmt::format("reset {}: the new cluster {:.8} is empty and has new keys\n", cluster.directory.string(),
                          cluster.cluster_id.hex()));
    }
    globals.key = cluster.client_key_path("default");  // The selected key may belong to the old cluster.
    const UpResult result = TRY(start_replicas(cluster, globals, {}));
    print_lines(globals, result.replicas, std::nullopt,
                Json{{"cluster_id", cluster.cluster_id.hex()},
                     {"old_cluster_id", old.cluster_id.hex()},
                     {"serving", result.serving}});
    return report_start(globals, result);
}

Answer<Exit> wipe(const Globals& globals, const ClusterArguments& arguments) {
    const config::Cluster cluster = TRY(load_cluster_of(cluster_directory_of(globals, arguments.directory)));
    if (!arguments.yes && !(input_is_terminal() && confirmed(cluster.directory, "wipe"))) {
        return refuse_input("nothing was wiped: confirm with --yes, or by typing \"wipe\" at the prompt on a terminal");
    }
    if (const auto layout = TRY(ssh_layout_of(cluster))) {
        TRY(remove_from_hosts(cluster, *layout));
    }
    TRY(wipe_directory(cluster, arguments.keep_keys));
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"wiped", cluster.directory.string()}, {"keys_kept", arguments.keep_keys}});
    } else {
        print(
            fmt::format("wiped {}{}\n", cluster.directory.string(), arguments.keep_keys ? " (its keys are kept)" : ""));
    }
    return Exit::done;
}

struct LogArguments {
    std::string first;
    std::string second;
    bool follow = false;
    std::size_t lines = 50;
};

Answer<Exit> logs(const Globals& globals, const LogArguments& arguments) {
    const std::string& number = arguments.second.empty() ? arguments.first : arguments.second;
    const config::Cluster cluster =
        TRY(load_cluster_of(cluster_directory_of(globals, arguments.second.empty() ? "" : arguments.first)));
    const std::vector<config::DirectoryReplica> all = config::replicas_of_directory(cluster);
    const auto replica = std::ranges::find_if(all, [&number](const auto& each) {
        return std::to_string(each.entry.id) == number || each.entry.stem() == number;
    });
    if (replica == all.end()) {
        return refuse_input(fmt::format("\"{}\" is not a replica of this cluster; the replica IDs are {}", number,
                                        span_of(numbers_of(cluster))));
    }
    if (const auto layout = TRY(ssh_layout_of(cluster))) {
        return show_log_on_host(cluster, *layout, replica->entry.number(), arguments.lines, arguments.follow);
    }
    const fs::path& path = replica->log;
    std::error_code ignored;
    if (!fs::exists(path, ignored)) {
        return refuse(Exit::negative, "not_found",
                      fmt::format("replica {} has no log yet ({}); was it started by `loyal cluster up`?", number,
                                  path.string()));
    }
    return show_log(path, arguments.lines, arguments.follow);
}

void add_directory(CLI::App* command, std::string& directory) {
    add_path_option(command, "dir", directory, "Cluster directory (default: the value of --cluster)");
}

void add_skip_confirmation(CLI::App* command, ClusterArguments& arguments) {
    command->add_flag("--yes", arguments.yes,
                      "Do not ask for confirmation; required if standard input is not a terminal");
}

void add_reset(CLI::App& group, CommandContext& context) {
    auto arguments = std::make_shared<ClusterArguments>();
    CLI::App* command =
        add_command(group, "reset",
                    "Replace a cluster with an empty one, and start it\n"
                    "The cluster must allow experiments, and be local or created with --ssh. The new cluster has a new "
                    "ID and keys, and the settings and "
                    "ports in cluster.toml. All data, evidence, injected faults and membership changes are lost",
                    "loyal cluster reset\n  loyal cluster reset ./lab-cluster --yes");
    add_directory(command, arguments->directory);
    add_skip_confirmation(command, *arguments);
    when_chosen(command, context, [&context, arguments] { return reset_cluster(context.globals, *arguments); });
}

void add_only(CLI::App* command, ClusterArguments& arguments) {
    command
        ->add_option("--only", arguments.only,
                     "Act only on the replicas with these comma-separated IDs, such as 0,2 (default: all replicas on "
                     "this machine, or on the hosts of --ssh)")
        ->delimiter(',')
        ->allow_extra_args(false);
}

}  // namespace

void add_cluster_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "cluster", "Create, start, stop or delete a cluster",
                                  "loyal cluster up ./loyal-cluster --replicas 4");
    group->require_subcommand(1);

    auto init_arguments = std::make_shared<ClusterArguments>();
    CLI::App* init_command =
        add_command(*group, "init",
                    "Create a cluster without starting it\n"
                    "The cluster directory gets cluster.toml, the keys and the data directories",
                    "loyal cluster init ./loyal-cluster --replicas 4\n  loyal cluster init ./c --fault-model crash "
                    "--replicas 3 --client app=read,write");
    add_directory(init_command, init_arguments->directory);
    add_init_options(init_command, init_arguments->init);
    when_chosen(init_command, context, [&context, init_arguments] { return init(context.globals, *init_arguments); });

    add_assemble_commands(*group, context);
    add_restore_check_command(*group, context);

    auto up_arguments = std::make_shared<ClusterArguments>();
    CLI::App* up_command =
        add_command(*group, "up",
                    "Start the replicas on this machine, or on others over SSH\n"
                    "It waits until a quorum is serving requests (--timeout, default 30s). If the cluster does not "
                    "exist and a creation option such as --replicas is given, it creates the cluster first",
                    "loyal cluster up ./loyal-cluster\n  loyal cluster up ./loyal-cluster --only 0,2\n"
                    "  loyal cluster up ./new --replicas 7\n  loyal cluster up ./remote --hosts a,b,c,d --ssh");
    add_directory(up_command, up_arguments->directory);
    add_only(up_command, *up_arguments);
    CLI::Option* gateway =
        up_command->add_flag("--gateway", up_arguments->gateway, "Also start the gateway that serves the etcd API");
    up_command
        ->add_option("--gateway-listen", up_arguments->gateway_settings.listen,
                     "HOST:PORT on which the gateway listens; port 0 picks a free port (default: 127.0.0.1:2379)")
        ->needs(gateway);
    up_command
        ->add_option("--gateway-allow-accounts", up_arguments->gateway_settings.accounts,
                     "Comma-separated names or user IDs of the accounts that may call the gateway, besides yours and "
                     "root, or `all` (default: the value of LOYAL_ALLOW_ACCOUNTS)")
        ->needs(gateway);
    add_init_options(up_command, up_arguments->init);
    add_ssh_options(up_command, up_arguments->ssh,
                    "Create a cluster with one replica on each of --hosts, which may be USER@HOST or aliases of ssh. "
                    "Each host gets loyald and its own key. Later `loyal cluster` commands act on the same hosts");
    when_chosen(up_command, context, [&context, up_arguments] { return up(context.globals, *up_arguments); });

    add_status_command(*group, context);
    add_directory(group->get_subcommand("status"), context.globals.cluster);

    auto down_arguments = std::make_shared<ClusterArguments>();
    CLI::App* down_command =
        add_command(*group, "down",
                    "Stop the replicas gracefully, here or over SSH\n"
                    "It stops the gateway too, unless --only is given. Replicas still running "
                    "after --timeout (default 10s) are killed. It exits with 7 and names any process that it cannot "
                    "stop, such as one that `loyal cluster up` did not start",
                    "loyal cluster down ./loyal-cluster");
    add_directory(down_command, down_arguments->directory);
    add_only(down_command, *down_arguments);
    when_chosen(down_command, context, [&context, down_arguments] { return down(context.globals, *down_arguments); });

    add_reset(*group, context);

    auto wipe_arguments = std::make_shared<ClusterArguments>();
    CLI::App* wipe_command = add_command(*group, "wipe",
                                         "Permanently delete a stopped cluster\n"
                                         "That includes its data, its keys and cluster.toml. A cluster that was "
                                         "created with --ssh is also stopped, and deleted on its hosts",
                                         "loyal cluster wipe ./loyal-cluster --yes");
    add_directory(wipe_command, wipe_arguments->directory);
    add_skip_confirmation(wipe_command, *wipe_arguments);
    wipe_command->add_flag("--keep-keys", wipe_arguments->keep_keys,
                           "Keep the keys directory, so that a new cluster in the same directory reuses the keys");
    when_chosen(wipe_command, context, [&context, wipe_arguments] { return wipe(context.globals, *wipe_arguments); });

    auto log_arguments = std::make_shared<LogArguments>();
    CLI::App* logs_command = add_command(*group, "logs",
                                         "Print the last lines of a replica's log\n"
                                         "The replica must have been started by `loyal cluster up`",
                                         "loyal cluster logs 0\n  loyal cluster logs ./loyal-cluster 2 -f");
    add_path_option(logs_command, "dir", log_arguments->first,
                    "Cluster directory. If this is the only argument, it is instead the replica's ID or name, and "
                    "--cluster selects the directory")
        ->required();
    logs_command->add_option("n", log_arguments->second,
                             "ID or name of the replica, if the first argument is the cluster directory");
    logs_command->add_flag("-f,--follow", log_arguments->follow, "Keep printing new log lines until interrupted");
    logs_command->add_option("--lines", log_arguments->lines, "Number of lines to print from the end of the log")
        ->capture_default_str();
    when_chosen(logs_command, context, [&context, log_arguments] { return logs(context.globals, *log_arguments); });
}

}  // namespace loyal::cli
