// RemoteProcesses: the replica processes of one run on other hosts. The thread that performs the steps also drives the
// workload, so requests do not wait for their replies. Each host executes its requests in order.
#pragma once

#include <chrono>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "config/remote_replica.h"

namespace loyal::lab {

// Records the exit of a replica process.
struct Death {
    std::uint16_t replica = 0;
    std::string how;           // Describes how the process exited, for example "exit code 64" or "signal 9 (Killed)".
    bool has_retired = false;  // True if it exited because a membership change had removed it.
};

class RemoteProcesses {
 public:
    // `hosts` are connected and ordered by replica ID.
    RemoteProcesses(std::span<config::RemoteReplica> hosts, bool are_running);
    ~RemoteProcesses() { await_replies(); }
    RemoteProcesses(const RemoteProcesses&) = delete;
    RemoteProcesses& operator=(const RemoteProcesses&) = delete;

    [[nodiscard]] const config::RemoteReplica& host(std::uint16_t id) const { return hosts_[id]; }
    [[nodiscard]] bool running(std::uint16_t id) const { return running_.contains(id); }
    // `variable` is empty, or an entry NAME=VALUE for the replica's environment.
    void start(std::uint16_t id, const std::string& variable);
    void kill(std::uint16_t id);
    void post(std::uint16_t id, const std::string& verb, const std::string& argument = {});
    [[nodiscard]] std::vector<Death> take_deaths();
    [[nodiscard]] std::optional<config::ProcessExit> wait_for_end(std::uint16_t id, int timeout_ms);
    // Starts the replicas that are not running; a host ignores the request otherwise.
    void start_all();
    // Kills all replicas, and deletes their data and keys.
    void clear();
    // Waits for all replies, and returns the errors so far.
    [[nodiscard]] std::set<std::string> take_failures();

 private:
    void await_replies();

    std::span<config::RemoteReplica> hosts_;
    std::set<std::uint16_t> running_;
    std::vector<Death> deaths_;
    std::set<std::string> failures_;  // A broken connection fails every request with the same message.
    std::chrono::steady_clock::time_point next_check_;
};

}  // namespace loyal::lab
