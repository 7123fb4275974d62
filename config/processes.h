// Manages replica and gateway processes on this machine, for `loyal cluster` and the lab. Processes are started
// detached, found again by the files that they hold open, and signaled through pidfds, so a recycled pid is never hit
// (pidfd_open(2), Linux 5.3). The code uses no threads.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/cluster_directory.h"

namespace loyal::config {

struct ProcessExit {
    std::optional<int> code;  // The exit code. Empty if a signal killed the process, or if the cause is unknown.
    // Human-readable description of how the process exited, such as "exit code 64" or "signal 9 (Killed)".
    std::string text;
};

// Refers to a process through a pidfd, so it never affects another process that reuses the pid.
class ProcessHandle {
 public:
    ProcessHandle(pid_t pid, int fd) : pid_(pid), fd_(fd) {}
    ~ProcessHandle();
    ProcessHandle(ProcessHandle&& other) noexcept;
    ProcessHandle& operator=(ProcessHandle&& other) noexcept;
    ProcessHandle(const ProcessHandle&) = delete;
    ProcessHandle& operator=(const ProcessHandle&) = delete;

    [[nodiscard]] pid_t pid() const { return pid_; }
    [[nodiscard]] int fd() const { return fd_; }
    // Returns false, and sets errno, if the signal was not sent.
    [[nodiscard]] bool signal(int number) const;
    // Waits for the process to exit. Returns true if it exited within the timeout.
    [[nodiscard]] bool wait_for_end(int timeout_ms) const;
    // Reaps an exited child of this process and returns how it exited.
    [[nodiscard]] ProcessExit reap() const;

 private:
    pid_t pid_;
    int fd_;
};

// An exclusive file lock that serializes the commands that start, stop or wipe the replicas of a cluster directory. The
// destructor releases it.
class ClusterLock {
 public:
    [[nodiscard]] static Result<ClusterLock> take(const Cluster& cluster);
    ~ClusterLock();
    ClusterLock(ClusterLock&& other) noexcept;
    ClusterLock& operator=(ClusterLock&&) = delete;

 private:
    explicit ClusterLock(int fd) : fd_(fd) {}
    int fd_;
};

// Looks for the executable `name` in the directory of the running program, and then in PATH.
[[nodiscard]] Result<std::filesystem::path> find_program(const std::string& name);

// How closely a process is tied to a cluster directory. The ties survive a rename of the directory and the loss of the
// pid files, and a copy of the directory has none.
enum class ProcessTie : std::uint8_t {
    none,
    // A pid file or the command line points to the process, but its open files do not confirm that: they are
    // elsewhere, deleted, or hidden from this user.
    unconfirmed,
    uses_data,  // The process has the replica's data directory open, but start_replica() did not start it.
    started,    // start_replica() or start_gateway() started the process for this directory.
};

// Returns the replica's running process with the closest tie, or nullopt if no process has at least the tie `least`.
[[nodiscard]] std::optional<ProcessHandle> find_replica(const Cluster& cluster, const DirectoryReplica& replica,
                                                        ProcessTie least = ProcessTie::uses_data);
// Starts loyald for the replica in a new session, appends its stdout and stderr to its log file, and writes its pid
// file. If `variable` is not empty, it is an entry NAME=VALUE that is set in the process's environment.
[[nodiscard]] Result<ProcessHandle> start_replica(const std::filesystem::path& loyald, const Cluster& cluster,
                                                  const DirectoryReplica& replica, const std::string& variable = {});
void remove_pid_file(const DirectoryReplica& replica);

// Returns the path of a file that belongs to the etcd gateway started by `loyal cluster up`. `kind` is "pid", "log",
// "settings" or "url"; the URL file is written once the gateway is listening. The next two functions find and start
// that gateway, of which there is at most one. `options` are pairs of a command-line option and its value.
[[nodiscard]] std::filesystem::path gateway_file(const Cluster& cluster, const std::string& kind);
[[nodiscard]] std::optional<ProcessHandle> find_gateway(const Cluster& cluster, ProcessTie least = ProcessTie::started);
[[nodiscard]] Result<ProcessHandle> start_gateway(const Cluster& cluster,
                                                  const std::map<std::string, std::string>& options);

// Returns the replicas and gateways that were started for the cluster in `directory`. They are recognized by their
// command lines, so this needs neither pid files nor cluster.toml.
[[nodiscard]] std::vector<ProcessHandle> find_cluster_processes(const std::filesystem::path& directory);

[[nodiscard]] std::vector<std::string> last_lines(const std::filesystem::path& file, std::size_t count);

}  // namespace loyal::config
