// Starts and stops the local replica processes of a cluster directory, for `loyal cluster up` and `loyal cluster down`.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cli/terminal/connection.h"
#include "cli/terminal/failure.h"
#include "config/cluster_directory.h"

namespace loyal::config {
class RemoteReplica;
}

namespace loyal::cli {

// One replica's line in the output of `cluster up` or `cluster down`.
struct ReplicaLine {
    config::ReplicaEntry entry;
    std::optional<std::int64_t> pid;
    std::string state;              // Role or process state, such as "primary", "stopped" or "died: exit code 64".
    std::string not_stopped;        // The cause and the remedy, if `cluster down` has not stopped the replica.
    bool stopped_for_good = false;  // True if the crash-stop fault model forbids the replica to restart.
};

struct UpResult {
    std::vector<ReplicaLine> replicas;
    // True if `loyal cluster up` can check that the cluster has a quorum. It is false if too few replicas run on this
    // machine to form one, or if there is no client key to send a request with.
    bool quorum_possible = true;
    bool serving = false;  // True if the cluster responded to a linearizable read.
    // Error messages about the replicas that exited during startup, one per replica. Each gives the exit status and the
    // last log lines, or says that the replica cannot restart.
    std::vector<std::string> deaths;
    std::string why;  // The reason why the cluster is not serving requests, if known.
};

// Returns the replicas selected by --only. An ID selects every past, current and future member with that ID.
[[nodiscard]] Answer<std::vector<config::DirectoryReplica>> select_replicas(const config::Cluster& cluster,
                                                                            const std::vector<MemberNumber>& only);

// Starts replicas on this machine and waits until the cluster serves requests. Replicas that are already running are
// left alone.
// `only` lists the IDs of the replicas to start. If it is empty, the function starts every replica that has an address
// on this machine, unless another organization holds its key. It also starts learners, and removed members that have
// not yet erased their key and shut down permanently.
[[nodiscard]] Answer<UpResult> bring_up(const config::Cluster& cluster, const Globals& globals,
                                        const std::vector<MemberNumber>& only);

// Waits like bring_up(), for members that have been started on other machines.
[[nodiscard]] Answer<UpResult> await_remote_replicas(const config::Cluster& cluster, const Globals& globals,
                                                     std::span<const config::RemoteReplica> replicas);

// Sends SIGTERM to the replicas whose IDs are in `only` (all replicas if it is empty) and waits for them to exit. Any
// that are still running after `grace_ms` receive SIGKILL. A replica that `cluster up` did not start is not signaled,
// because a service manager may own it.
[[nodiscard]] Answer<std::vector<ReplicaLine>> bring_down(const config::Cluster& cluster,
                                                          const std::vector<MemberNumber>& only,
                                                          std::uint64_t grace_ms);

// Return the messages about a process that was not stopped. `name` is "replica 2" or "the gateway".
[[nodiscard]] std::string no_permission_to_stop(const std::string& name, std::int64_t pid);
[[nodiscard]] std::string not_started_here(const std::string& name, std::int64_t pid);

}  // namespace loyal::cli
