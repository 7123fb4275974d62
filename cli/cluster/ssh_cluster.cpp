#include "cli/cluster/ssh_cluster.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "cli/terminal/interrupt.h"
#include "cli/terminal/output.h"
#include "config/birth.h"
#include "config/data_directory.h"
#include "config/remote_replica.h"

namespace loyal::cli {
namespace {

using config::RemoteReplica;
constexpr std::uint64_t undo_grace_ms = 10'000;

// Returns the selected replicas that the cluster was created with. Later members do not run on the layout's hosts.
Answer<std::vector<RemoteReplica>> selected_hosts(const config::Cluster& cluster, const config::SshLayout& layout,
                                                  const std::vector<MemberNumber>& only) {
    std::vector<RemoteReplica> hosts;
    for (const config::DirectoryReplica& replica : TRY(select_replicas(cluster, only))) {
        const config::ReplicaEntry* founder = cluster.founded().replica(replica.entry.id);
        if (founder != nullptr && founder->stem() == replica.entry.stem()) {
            hosts.emplace_back(layout, replica.entry.id);
        }
    }
    if (hosts.empty()) {
        return refuse_input("--only: that replica was added later, so `loyal cluster up --ssh` has not installed it");
    }
    return hosts;
}

// A new replica's data directory stays on this machine until commit_installation(). From then on, a host without the
// directory has lost it, and its replica must not start as a new one.
bool has_never_run(const config::Cluster& cluster, const RemoteReplica& replica) {
    return config::read_birth(cluster.data_path(replica.id())).has_value();
}

// Makes the hosts keep their directories. The local ones go first, so that no replica is ever initialized twice.
Answer<void> commit_installation(const config::Cluster& cluster, const std::vector<RemoteReplica>& hosts) {
    for (const RemoteReplica& host : hosts) {
        TRY(config::remove_data_directory(cluster.data_path(host.id())).transform_error(failure_of));
    }
    for (const RemoteReplica& host : hosts) {
        TRY(host.run("keep").transform_error(failure_of));
    }
    return {};
}

// Fails if the replicas that were just started must be stopped again.
Answer<void> check_started(const UpResult& result, const config::SshLayout& layout, bool is_new) {
    if (std::ssize(result.deaths) > std::ranges::count(result.replicas, true, &ReplicaLine::stopped_for_good)) {
        std::string text = result.deaths | std::views::join | std::ranges::to<std::string>();
        text.pop_back();
        return refuse(Exit::negative, "replica_died", text);
    }
    std::string silent;
    for (const ReplicaLine& line : result.replicas) {
        if (line.state == "starting") {
            silent += fmt::format("host {}: its replica does not respond at {} port {}\n", layout.hosts[line.entry.id],
                                  line.entry.advertise, line.entry.client_port);
        }
    }
    if (is_new && result.quorum_possible && (!result.serving || !silent.empty())) {
        return refuse(Exit::not_applied, "unavailable",
                      fmt::format("{}{}; check that firewalls let this machine reach the client ports, and the hosts "
                                  "each other's peer ports",
                                  silent, result.serving ? "the cluster is incomplete" : "no quorum is serving"));
    }
    return {};
}

// No replica starts until all are installed. `started` gets the ones that this function may have started.
Answer<UpResult> install_and_start(const config::Cluster& cluster, const config::SshLayout& layout,
                                   const Globals& globals, std::vector<RemoteReplica>& hosts,
                                   std::vector<const RemoteReplica*>& started, OnFailure on_failure) {
    const std::atomic<bool>& stop = catch_interrupt(SecondInterrupt::ends_program);
    const config::ProgramFiles program = TRY(config::read_program_files().transform_error(failure_of));
    TRY(config::on_each_host(hosts, [&](RemoteReplica& host) {
            return host.connect(&stop);
        }).transform_error(failure_of));
    const auto install = [&](const RemoteReplica& host) -> Result<void> {
        if (TRY(host.process()).pid) {
            return {};
        }
        TRY(host.copy_program(program, &stop));
        return host.install(cluster, has_never_run(cluster, host));
    };
    TRY(config::on_each_host(hosts, install).transform_error(failure_of));
    const bool is_new = has_never_run(cluster, hosts.front());
    // A replica may vote as soon as it starts, so its data must then last as long as the cluster.
    if (on_failure == OnFailure::cluster_stays) {
        TRY(commit_installation(cluster, hosts));
    }
    for (const RemoteReplica& host : hosts) {
        if (!stop && !TRY(host.process().transform_error(failure_of)).pid) {
            started.push_back(&host);
            TRY(host.run("start").transform_error(failure_of));
        }
    }
    UpResult result = TRY(await_remote_replicas(cluster, globals, hosts));
    if (stop) {
        return refuse_interrupted("interrupted");
    }
    TRY(check_started(result, layout, is_new));
    TRY(commit_installation(cluster, hosts));
    return result;
}

}  // namespace

Answer<std::optional<config::SshLayout>> ssh_layout_of(const config::Cluster& cluster) {
    auto layout = TRY(config::load_ssh_layout(cluster.directory).transform_error(input_failure_of));
    if (layout && layout->hosts.size() != cluster.founded().replicas.size()) {
        return refuse_input(fmt::format("{} must list one host per replica of cluster.toml",
                                        config::ssh_layout_path(cluster.directory).string()));
    }
    return layout;
}

Answer<UpResult> bring_up_on_hosts(const config::Cluster& cluster, const config::SshLayout& layout,
                                   const Globals& globals, const std::vector<MemberNumber>& only,
                                   OnFailure on_failure) {
    std::vector<RemoteReplica> hosts = TRY(selected_hosts(cluster, layout, only));
    std::erase_if(hosts, [&cluster](const RemoteReplica& host) {
        const config::ReplicaEntry* member = cluster.replica(host.id());
        return member == nullptr || member->stem() != cluster.founded().replica(host.id())->stem();
    });
    if (hosts.empty()) {
        return refuse_input(
            "the replicas on these hosts are no longer members; `loyal members` lists the current ones");
    }
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    std::vector<const RemoteReplica*> started;
    Answer<UpResult> result = install_and_start(cluster, layout, globals, hosts, started, on_failure);
    if (result) {
        return result;
    }
    if (interrupt_signal() != 0) {
        result = refuse_interrupted("interrupted");
    }
    std::string left;
    for (const RemoteReplica* host : started) {
        if (const auto stopped = host->stop(undo_grace_ms); !stopped) {
            left += fmt::format("\nreplica {} may still be running: {}", host->id(), stopped.error().message);
        }
    }
    result.error().message += left.empty() ? "\nthis command has left nothing running" : left;
    return result;
}

Answer<std::vector<ReplicaLine>> bring_down_on_hosts(const config::Cluster& cluster, const config::SshLayout& layout,
                                                     const std::vector<MemberNumber>& only, std::uint64_t grace_ms) {
    std::vector<RemoteReplica> hosts = TRY(selected_hosts(cluster, layout, only));
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    std::vector<ReplicaLine> lines(hosts.size());
    (void)config::on_each_host(hosts, [&](RemoteReplica& host) -> Result<void> {
        ReplicaLine& line = lines[static_cast<std::size_t>(&host - hosts.data())];
        line.entry = *cluster.founded().replica(host.id());
        const Result<std::string> state =
            host.connect().and_then([&] { return host.process(); }).and_then([&](const config::RemoteProcess& process) {
                line.pid = process.pid;
                return host.stop(grace_ms);
            });
        line.state = state.value_or("not stopped");
        line.not_stopped = state ? "" : fmt::format("replica {} may be running: {}", host.id(), state.error().message);
        return {};
    });
    return lines;
}

Answer<void> remove_from_hosts(const config::Cluster& cluster, const config::SshLayout& layout) {
    std::vector<RemoteReplica> hosts = TRY(selected_hosts(cluster, layout, {}));
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    const Result<void> removed = config::on_each_host(hosts, [](RemoteReplica& host) -> Result<void> {
        TRY(host.connect());
        return host.run("remove");
    });
    if (!removed) {
        return refuse(Exit::not_applied, "unavailable",
                      fmt::format("{}\nthe replicas on all other hosts are deleted; repeat the command to finish. To "
                                  "give up on a host, delete {} and run `loyal cluster wipe`",
                                  removed.error().message, config::ssh_layout_path(cluster.directory).string()));
    }
    return {};
}

Answer<Exit> show_log_on_host(const config::Cluster& cluster, const config::SshLayout& layout, MemberNumber id,
                              std::size_t lines, bool follow) {
    std::vector<RemoteReplica> hosts = TRY(selected_hosts(cluster, layout, {id}));
    RemoteReplica& host = hosts.front();
    TRY(host.connect().transform_error(failure_of));
    TRY(host.run("log", "0")
            .transform_error(failure_of));  // Otherwise the error message would be printed as a log line.
    std::atomic<bool> cannot_print = false;
    Answer<void> printed;
    config::SshRequest request{.verb = follow ? "follow" : "log", .argument = std::to_string(lines)};
    request.stop = &cannot_print;
    request.patience = follow ? std::chrono::years(100) : request.patience;
    request.on_line = [&](const std::string& line) {
        print(line + "\n");
        printed = finish_output();
        cannot_print = !printed;
    };
    const Result<std::string> ended = host.shell().call(std::move(request));
    TRY(printed);
    TRY(ended.transform_error(failure_of));
    return Exit::done;
}

}  // namespace loyal::cli
