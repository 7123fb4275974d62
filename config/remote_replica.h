// Installs, starts, stops and removes one replica on another machine, for `loyal cluster` and the lab. The machine
// needs only sshd, a POSIX shell and the basic utilities. remote_replica.cpp has the script that runs there, and
// documents the verbs of its requests.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "config/cluster.h"
#include "config/processes.h"
#include "config/ssh_layout.h"
#include "config/ssh_shell.h"

namespace loyal::config {

// The content of loyald and of its shared libraries except glibc, by their paths in a replica's directory.
using ProgramFiles = std::map<std::string, std::string>;
[[nodiscard]] Result<ProgramFiles> read_program_files();

struct RemoteProcess {
    std::optional<pid_t> pid;  // Set while the replica is running.
    ProcessExit exit;
};
// Parses the reply to the verb `state`.
[[nodiscard]] RemoteProcess remote_process_of(const std::string& reply);

class RemoteReplica {
 public:
    RemoteReplica(const SshLayout& layout, std::uint16_t id)
        : id_(id), host_(layout.hosts.at(id)), directory_(layout.directory_of(id)) {}

    [[nodiscard]] std::uint16_t id() const { return id_; }
    [[nodiscard]] const std::string& host() const { return host_; }

    // All functions below need a connection.
    [[nodiscard]] Result<void> connect(const std::atomic<bool>* stop = nullptr);
    [[nodiscard]] SshShell& shell() const { return *shell_; }

    // Copies the program, and checks that it runs. If this creates the replica's directory, the host kills the replica
    // and removes the directory when the connection closes, unless it has received the verb `keep`.
    [[nodiscard]] Result<void> copy_program(const ProgramFiles& files, const std::atomic<bool>* stop) const;
    // Copies cluster.toml and the key of this replica. `is_new` must be false for a replica that may have voted.
    [[nodiscard]] Result<void> install(const Cluster& cluster, bool is_new) const;
    [[nodiscard]] Result<RemoteProcess> process() const;
    // Sends SIGTERM, and SIGKILL after `grace_ms`. Returns "stopped", "killed" or "was not running".
    [[nodiscard]] Result<std::string> stop(std::uint64_t grace_ms) const;
    [[nodiscard]] std::vector<std::string> last_log_lines(std::size_t count) const;
    // Sends a request whose reply is of no interest.
    [[nodiscard]] Result<void> run(const std::string& verb, const std::string& argument = {}) const;

 private:
    [[nodiscard]] Result<void> put(const std::string& name, std::string_view content,
                                   const std::atomic<bool>* stop = nullptr) const;

    std::uint16_t id_;
    std::string host_, directory_;
    std::unique_ptr<SshShell> shell_;
};

// Runs `task` for all replicas at the same time, each in a thread. The error has the messages of all that failed.
[[nodiscard]] Result<void> on_each_host(std::span<RemoteReplica> replicas,
                                        const std::function<Result<void>(RemoteReplica&)>& task);

}  // namespace loyal::config
