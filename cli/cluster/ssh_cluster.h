// Starts, stops and removes the replicas of a cluster that `loyal cluster up --ssh` has created, and shows their logs.
#pragma once

#include "cli/cluster/replica_control.h"
#include "config/ssh_layout.h"

namespace loyal::cli {

// Returns nullopt if the cluster was not created with --ssh.
[[nodiscard]] Answer<std::optional<config::SshLayout>> ssh_layout_of(const config::Cluster& cluster);

enum class OnFailure : std::uint8_t { cluster_stays, caller_deletes_cluster };

// Like bring_up(). Each host whose replica is not running first gets this machine's loyald and cluster.toml. After a
// failure or Ctrl-C, the replicas that the call has started are stopped. The directories that it created are gone too,
// unless the cluster stays and their replicas may have run.
[[nodiscard]] Answer<UpResult> bring_up_on_hosts(const config::Cluster& cluster, const config::SshLayout& layout,
                                                 const Globals& globals, const std::vector<MemberNumber>& only,
                                                 OnFailure on_failure = OnFailure::cluster_stays);
// Like bring_down(). A host that is unreachable does not keep the others from stopping.
[[nodiscard]] Answer<std::vector<ReplicaLine>> bring_down_on_hosts(const config::Cluster& cluster,
                                                                   const config::SshLayout& layout,
                                                                   const std::vector<MemberNumber>& only,
                                                                   std::uint64_t grace_ms);
// Kills the replicas and deletes their directories, on all hosts that are reachable. Fails if any is not.
[[nodiscard]] Answer<void> remove_from_hosts(const config::Cluster& cluster, const config::SshLayout& layout);
[[nodiscard]] Answer<Exit> show_log_on_host(const config::Cluster& cluster, const config::SshLayout& layout,
                                            MemberNumber id, std::size_t lines, bool follow);

}  // namespace loyal::cli
