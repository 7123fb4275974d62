#include "cli/cluster/replica_control.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <future>
#include <memory>
#include <set>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "base/fatal.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/output.h"
#include "cli/terminal/replica_numbers.h"
#include "config/birth.h"
#include "config/processes.h"
#include "config/remote_replica.h"
#include "consensus/membership.h"
#include "crypto/identity.h"
#include "health/reported_status.h"
#include "kvstore/store/data_lock.h"
#include "net/local_hosts.h"

namespace loyal::cli {

namespace {

using config::ProcessHandle;
using Clock = std::chrono::steady_clock;
constexpr std::uint64_t up_timeout_ms = 30'000;
constexpr std::uint64_t startup_status_ms = 200;  // How long a replica may take to respond to a status request.
constexpr std::size_t exit_log_lines = 8;         // Number of log lines shown for a replica that exited.
// How long to wait for the last connections between replicas. A replica redials at least once per second.
constexpr std::chrono::seconds connections_wait{2};

using DirectoryReplicas = std::vector<config::DirectoryReplica>;
using DirectoryStanding = config::DirectoryReplica::Standing;

bool may_run(const config::DirectoryReplica& replica, bool is_selected) {
    std::error_code ignored;
    if (replica.standing == DirectoryStanding::leaver) {  // its key is erased when it retires
        return crypto::read_key_file(replica.key) && config::read_birth(replica.data);
    }
    const bool is_ours = replica.entry.name.empty() || std::filesystem::exists(replica.key, ignored);
    return replica.standing != DirectoryStanding::gone && (is_selected || is_ours);
}

// Removes the members and learners whose address is not one of this machine.
void keep_local_replicas(DirectoryReplicas& replicas) {
    std::set<std::string> hosts;
    for (const config::DirectoryReplica& replica : replicas) {
        if (replica.standing != DirectoryStanding::leaver) {
            hosts.insert(replica.entry.advertise);
        }
    }
    const net::LocalHosts found = net::find_local_hosts(hosts, net::LookUntil::all_are_known);
    for (const std::string& failure : found.failures) {
        print_error(fmt::format(
            "warning: {}; replicas with that address are not started; use --only N to start replica N anyway\n",
            failure));
    }
    std::erase_if(replicas, [&found](const auto& each) {
        return each.standing != DirectoryStanding::leaver && !found.local.contains(each.entry.advertise);
    });
}

// Starts replicas for `cluster up` and monitors them, together with the ones that were already running.
class ReplicaStartup {
 public:
    ReplicaStartup(const config::Cluster& cluster, const Globals& globals) : cluster_(cluster), globals_(globals) {}

    Answer<void> start(const DirectoryReplicas& wanted);
    void watch(const config::RemoteReplica& remote);
    // Waits until a quorum is serving and every replica has responded or exited, or until the timeout. Then waits
    // briefly until the members are all connected to each other, because only then can any one of them fail.
    Answer<void> wait();
    UpResult take_result();

 private:
    struct Replica {
        config::DirectoryReplica files;
        std::optional<ProcessHandle> process;  // Empty if the replica runs on another machine.
        bool ours = false;  // True if this process started the replica and can therefore read its exit code.
        bool dead = false;
        std::string role;  // Empty until the replica has responded or exited.
        // The number of other members that this member last reported being connected to.
        std::optional<std::uint64_t> connections = {};
        bool stopped_for_good = false;
        const config::RemoteReplica* remote = nullptr;
        std::optional<pid_t> remote_pid = {};
    };

    // Returns nullopt while the replica is running.
    static Answer<std::optional<config::ProcessExit>> exit_of(Replica& replica);
    Answer<void> detect_exits();
    void pause() const;
    void request_status(client::Client& client);
    [[nodiscard]] bool all_settled() const;
    [[nodiscard]] bool all_connected() const;
    [[nodiscard]] std::size_t living() const;

    const config::Cluster& cluster_;
    const Globals& globals_;
    std::vector<Replica> replicas_;
    UpResult result_;
};

Answer<void> ReplicaStartup::start(const DirectoryReplicas& wanted) {
    const std::filesystem::path loyald = TRY(config::find_program("loyald").transform_error(failure_of));
    for (const config::DirectoryReplica& files : wanted) {
        if (std::optional<ProcessHandle> running = config::find_replica(cluster_, files)) {
            replicas_.push_back({files, std::move(running), false, false, ""});
            continue;
        }
        ProcessHandle started = TRY(config::start_replica(loyald, cluster_, files).transform_error(failure_of));
        replicas_.push_back({files, std::move(started), true, false, ""});
    }
    return {};
}

void ReplicaStartup::watch(const config::RemoteReplica& remote) {
    replicas_.push_back({config::in_directory(cluster_, *cluster_.replica(remote.id())), {}, false, false, ""});
    replicas_.back().remote = &remote;
}

Answer<std::optional<config::ProcessExit>> ReplicaStartup::exit_of(Replica& replica) {
    if (replica.remote != nullptr) {
        const config::RemoteProcess process = TRY(replica.remote->process().transform_error(failure_of));
        replica.remote_pid = process.pid;
        return process.pid ? std::nullopt : std::optional(process.exit);
    }
    if (!replica.process->wait_for_end(0)) {
        return std::nullopt;
    }
    config::remove_pid_file(replica.files);
    return replica.ours ? replica.process->reap() : config::ProcessExit{std::nullopt, "exit status unknown"};
}

Answer<void> ReplicaStartup::detect_exits() {
    for (Replica& replica : replicas_) {
        if (replica.dead) {
            continue;
        }
        const std::optional<config::ProcessExit> exit = TRY(exit_of(replica));
        if (!exit) {
            continue;
        }
        replica.dead = true;
        const auto& [code, how] = *exit;
        if (code == std::to_underlying(FatalCode::retired) || replica.files.standing == DirectoryStanding::leaver) {
            replica.role = "retired";
            continue;
        }
        replica.role = "died: " + how;
        replica.stopped_for_good = code == std::to_underlying(FatalCode::crash_stop);
        if (replica.stopped_for_good) {
            result_.deaths.push_back(fmt::format(
                "replica {0} cannot restart: it has crashed, and the crash-stop fault model forbids its return; "
                "replace it with `loyal members replace {0}`, or set crash_mode = \"recovery\" in cluster.toml\n",
                replica.files.entry.id));
            continue;
        }
        const config::RemoteReplica* remote = replica.remote;
        std::string text =
            fmt::format("replica {} died while starting ({}); last lines of {}:\n", replica.files.entry.id, how,
                        remote != nullptr ? "its log on host " + remote->host() : replica.files.log.string());
        for (const std::string& line : remote != nullptr ? remote->last_log_lines(exit_log_lines)
                                                         : config::last_lines(replica.files.log, exit_log_lines)) {
            text += "  " + line + "\n";
        }
        result_.deaths.push_back(text);
    }
    return {};
}

// Sleeps for 20 ms, or until a replica exits.
void ReplicaStartup::pause() const {
    std::vector<pollfd> entries;
    for (const Replica& replica : replicas_) {
        if (!replica.dead && replica.process) {
            entries.push_back({replica.process->fd(), POLLIN, 0});
        }
    }
    (void)::poll(entries.data(), entries.size(), 20);
}

void ReplicaStartup::request_status(client::Client& client) {
    const std::vector<client::ReplicaStatus> answers = client.poll_status_sync(startup_status_ms);
    const config::Cluster now = client.cluster();
    for (Replica& replica : replicas_) {
        const config::ReplicaEntry& entry = replica.files.entry;
        const config::ReplicaEntry* member = now.replica(entry.id);
        if (!replica.dead && (member == nullptr || member->stem() != entry.stem())) {
            replica.role = replica.files.standing == DirectoryStanding::learner ? "newcomer" : "leaver";
            continue;
        }
        const auto answer =
            std::ranges::find_if(answers, [&entry](const auto& each) { return each.replica.value == entry.id; });
        if (answer == answers.end() || replica.dead || !answer->reachable) {
            continue;
        }
        const health::ReportedStatus status = health::parse_status(*answer);
        replica.role = status.role.value_or("answering");
        replica.connections = status.connections;
    }
}

bool ReplicaStartup::all_settled() const {
    return std::ranges::all_of(replicas_, [](const auto& each) { return !each.role.empty(); });
}

bool ReplicaStartup::all_connected() const {
    std::vector<std::uint64_t> counts;
    for (const Replica& replica : replicas_) {
        if (!replica.dead && replica.connections) {
            counts.push_back(*replica.connections);
        }
    }
    return counts.empty() || std::ranges::min(counts) >= counts.size() - 1;
}

std::size_t ReplicaStartup::living() const {
    return static_cast<std::size_t>(std::ranges::count(replicas_, false, &Replica::dead));
}

Answer<void> ReplicaStartup::wait() {
    const std::size_t quorum = cluster_.membership().quorum().q;
    const auto members = std::ranges::count_if(
        replicas_, [](const auto& each) { return each.files.standing == DirectoryStanding::member; });
    result_.quorum_possible = static_cast<std::size_t>(members) >= quorum;
    const std::uint64_t timeout_ms = globals_.timeout_or(up_timeout_ms);
    auto client = sign_in(cluster_, key_path_of(globals_, cluster_, "default"), timeout_ms, false);
    if (!client) {
        // A machine of a larger cluster may hold a replica's key and no client's.
        result_.quorum_possible = false;
        result_.why = client.error().message;
        const auto deadline = Clock::now() + std::chrono::seconds(2);
        while (Clock::now() < deadline && living() > 0) {
            pause();
            TRY(detect_exits());
        }
        return {};
    }
    // Issue one linearizable read, which stays pending until a quorum responds. The callback runs on the client's
    // thread.
    const auto read = std::make_shared<std::promise<client::ReadResult>>();
    std::future<client::ReadResult> answer = read->get_future();
    (*client)->read(kvstore::Range{.begin = bytes_of("up")},
                    [read](const client::ReadResult& result) { read->set_value(result); });

    auto deadline = Clock::now() + std::chrono::milliseconds(timeout_ms);
    while (Clock::now() < deadline && interrupt_signal() == 0) {
        TRY(detect_exits());
        if (!result_.serving && answer.valid() &&
            answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
            const client::ReadResult got = answer.get();
            result_.serving = got.ok || (got.denied && !got.replicas.empty());  // a denial also came from a quorum
            result_.why = got.why;
            if (got.denied && !result_.serving) {
                return refuse(Exit::not_allowed, "not_allowed",
                              "the replicas are running but do not recognize this client's key, so their health cannot "
                              "be checked; use --as or --key to select another key");
            }
        }
        request_status(**client);
        pause();
        TRY(detect_exits());
        if (replicas_.front().remote != nullptr && living() < std::min(quorum, replicas_.size())) {
            break;
        }
        const bool enough = result_.serving || !result_.quorum_possible;
        if (enough && all_settled()) {
            if (all_connected()) {
                break;
            }
            deadline = std::min(deadline, Clock::now() + connections_wait);
        }
        if (!result_.serving && living() == 0) {
            result_.why = "every replica on this machine died";
            break;
        }
    }
    (*client)->close();
    return {};
}

UpResult ReplicaStartup::take_result() {
    for (const Replica& replica : replicas_) {
        ReplicaLine& line = result_.replicas.emplace_back();
        line.entry = replica.files.entry;
        if (!replica.dead) {
            line.pid = replica.process ? replica.process->pid() : replica.remote_pid;
        }
        line.state = replica.role.empty() ? "starting" : replica.role;
        line.stopped_for_good = replica.stopped_for_good;
    }
    return std::move(result_);
}

// Returns why a replica may be running although none of its processes is visible, or an empty string.
std::string why_replica_may_run(const config::DirectoryReplica& replica) {
    if (::access((replica.data / "lock").c_str(), R_OK) != 0 && errno == EACCES) {
        return fmt::format("replica {} may be running: no permission to read {}; run the command as its owner",
                           replica.entry.id, replica.data.string());
    }
    // A process that was just killed has no command line any more, but holds its locks for another moment.
    for (const auto deadline = Clock::now() + std::chrono::seconds(1); kvstore::DataLock::is_held(replica.data);) {
        if (Clock::now() > deadline) {
            return fmt::format(
                "replica {} may be running: another process has locked {}; if it belongs to another user or container, "
                "stop it with that user's permissions",
                replica.entry.id, replica.data.string());
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return "";
}

// Sends SIGTERM to the replica and returns its process, if there is one to wait for. Describes the outcome in `line`.
std::optional<ProcessHandle> request_replica_stop(const config::Cluster& cluster,
                                                  const config::DirectoryReplica& replica, ReplicaLine& line) {
    line.entry = replica.entry;
    const auto candidate = config::find_replica(cluster, replica, config::ProcessTie::unconfirmed);
    if (!candidate) {
        line.not_stopped = why_replica_may_run(replica);
        line.state = line.not_stopped.empty() ? "was not running" : "not stopped";
        return std::nullopt;
    }
    std::optional<ProcessHandle> process = config::find_replica(cluster, replica, config::ProcessTie::started);
    line.pid = (process ? process : candidate)->pid();
    const std::string name = fmt::format("replica {}", replica.entry.id);
    if (!(process ? process->signal(SIGTERM) : candidate->signal(0)) && errno == EPERM) {
        line.not_stopped = no_permission_to_stop(name, *line.pid);
    } else if (!process && !candidate->wait_for_end(0)) {
        line.not_stopped = not_started_here(name, *line.pid);
    }
    line.state = line.not_stopped.empty() ? "stopped" : "not stopped";
    return line.not_stopped.empty() ? std::move(process) : std::nullopt;
}

}  // namespace

std::string no_permission_to_stop(const std::string& name, std::int64_t pid) {
    return fmt::format("no permission to stop {} (pid {}); run the command as the user who started it", name, pid);
}

std::string not_started_here(const std::string& name, std::int64_t pid) {
    return fmt::format(
        "{0} (pid {1}) is still running, because `loyal cluster up` did not start it, or its files were deleted or "
        "moved to another file system; stop it through its service manager, or with `kill {1}`",
        name, pid);
}

Answer<DirectoryReplicas> select_replicas(const config::Cluster& cluster, const std::vector<MemberNumber>& only) {
    DirectoryReplicas all = config::replicas_of_directory(cluster);
    for (const MemberNumber id : only) {
        if (std::ranges::none_of(all, [id](const auto& each) { return each.entry.id == id; })) {
            return refuse_input(fmt::format("--only: there is no replica {}; the replica IDs are {}", id,
                                            span_of(numbers_of(cluster))));
        }
    }
    std::erase_if(
        all, [&only](const auto& each) { return !only.empty() && !std::ranges::contains(only, each.entry.number()); });
    return all;
}

Answer<UpResult> bring_up(const config::Cluster& cluster, const Globals& globals,
                          const std::vector<MemberNumber>& only) {
    DirectoryReplicas wanted = TRY(select_replicas(cluster, only));
    std::erase_if(wanted, [&only](const auto& each) { return !may_run(each, !only.empty()); });
    if (only.empty()) {
        keep_local_replicas(wanted);
    }
    if (wanted.empty()) {
        return refuse_input(
            only.empty()
                ? "no replica of this cluster has both an address on this machine and its key in the cluster "
                  "directory; use --only N to start replica N anyway"
                : fmt::format(
                      "--only {}: no longer a member of this cluster; `loyal members` lists the current members",
                      list_of(only)));
    }
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    ReplicaStartup starting(cluster, globals);
    TRY(starting.start(wanted));
    TRY(starting.wait());
    return starting.take_result();
}

Answer<UpResult> await_remote_replicas(const config::Cluster& cluster, const Globals& globals,
                                       std::span<const config::RemoteReplica> replicas) {
    ReplicaStartup starting(cluster, globals);
    for (const config::RemoteReplica& replica : replicas) {
        starting.watch(replica);
    }
    TRY(starting.wait());
    return starting.take_result();
}

Answer<std::vector<ReplicaLine>> bring_down(const config::Cluster& cluster, const std::vector<MemberNumber>& only,
                                            std::uint64_t grace_ms) {
    DirectoryReplicas wanted = TRY(select_replicas(cluster, only));
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
    std::erase_if(wanted, [&cluster](const auto& each) {
        return each.standing > DirectoryStanding::learner && !config::find_replica(cluster, each);
    });
    std::vector<ReplicaLine> lines;
    std::vector<std::optional<ProcessHandle>> processes;
    for (const config::DirectoryReplica& replica : wanted) {
        processes.push_back(request_replica_stop(cluster, replica, lines.emplace_back()));
    }
    const auto deadline = Clock::now() + std::chrono::milliseconds(grace_ms);
    for (std::size_t i = 0; i < lines.size(); ++i) {
        if (processes[i]) {
            const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now()).count();
            if (!processes[i]->wait_for_end(static_cast<int>(std::max<std::int64_t>(left, 0)))) {
                (void)processes[i]->signal(SIGKILL);
                const bool ended = processes[i]->wait_for_end(5'000);
                if (!ended) {
                    lines[i].not_stopped = fmt::format("replica {} (pid {}) is still running even after SIGKILL",
                                                       wanted[i].entry.id, processes[i]->pid());
                }
                lines[i].state =
                    ended ? fmt::format("killed: it did not stop within {} s", grace_ms / 1000) : "does not end";
            }
            (void)processes[i]->reap();  // In `loyal shell`, the replica may be a child of this process.
        }
        if (lines[i].not_stopped.empty()) {
            config::remove_pid_file(wanted[i]);
        }
    }
    return lines;
}

}  // namespace loyal::cli
