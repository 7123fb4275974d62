// Creates the files of a new cluster on this machine.
#pragma once

#include "config/cluster.h"

namespace loyal::config {

struct ClientRequest {
    std::string name;
    std::uint8_t rights = 0;
};
struct InitOptions {
    std::size_t replicas = 4;
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    CrashMode crash_mode = CrashMode::recovery;
    std::uint16_t base_port = 7400;  // The first replica's peer port. 0 picks free ports.
    std::vector<std::string> hosts;  // One host per replica. If empty, all replicas use 127.0.0.1.
    bool experiments = false;
    // Clients to create in addition to the two standard ones, which are named `default` and `admin`.
    std::vector<ClientRequest> clients;
    std::uint64_t checkpoint_interval = limits::checkpoint_interval_default;
    std::uint64_t history_revisions = limits::history_revisions_default;
    // This field and the next two are used only to restore a cluster from existing data:
    // - `genesis_state` is the root hash of the restored state.
    // - `genesis_cluster` is the ID of the cluster that the data came from.
    // - `fill_data` is a callback that writes the restored state into one replica's data directory, which holds only
    //   the identity file at that point. If initialization fails, the files that the callback wrote are removed.
    crypto::Digest genesis_state;
    crypto::Digest genesis_cluster;
    std::function<Result<void>(const Cluster& cluster, std::uint16_t id)> fill_data;
    Timers timers = {};
};
struct InitReport {
    Cluster cluster;
    // Warnings for the user, for example that the number of replicas tolerates no fault, that fewer replicas would
    // tolerate as many faults, or that existing keys were reused.
    std::vector<std::string> warnings;
};
// Creates a new cluster in `directory`. It durably writes the keys, then an identity file in every data directory, and
// cluster.toml last, so a directory that has a cluster.toml is complete. Keys left by `loyal cluster wipe --keep-keys`
// are reused.
//
// Fails with Errc::conflict if the directory already holds a cluster or replica data. After a failure, everything that
// was created is removed. A call that was killed can be repeated.
[[nodiscard]] Result<InitReport> init_cluster(const std::filesystem::path& directory, const InitOptions& options);

}  // namespace loyal::config
