// LabCluster: a new cluster of real loyald processes with fault injection enabled, in its own directory and on free
// local ports. Its processes are always stopped (by PID) when this object is destroyed or the lab's process dies. The
// directory is removed too, unless RunOptions::keep is set. The class is single-threaded.
//
// With RunOptions::placement, the processes run on other hosts, or the object stands for a cluster that is already
// running. Requests to another host return before they are executed, and stop() reports their errors.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "config/cluster.h"
#include "config/processes.h"
#include "lab/plan/scenario.h"
#include "lab/run/attachment.h"
#include "lab/run/janitor.h"
#include "lab/run/remote_processes.h"
#include "lab/run/run.h"

namespace loyal::lab {

class LabCluster {
 public:
    // Creates the cluster's directory and configuration, without starting any replica. Fails if loyald is not found,
    // the directory cannot be created, or no ports are free.
    [[nodiscard]] static Result<std::unique_ptr<LabCluster>> create(const Scenario& scenario,
                                                                    const RunOptions& options);
    ~LabCluster();
    LabCluster(const LabCluster&) = delete;
    LabCluster& operator=(const LabCluster&) = delete;

    [[nodiscard]] const config::Cluster& cluster() const { return cluster_; }
    // Returns null unless the cluster was already running. All clients then authenticate with the user's key.
    [[nodiscard]] const Attachment* attachment() const { return attachment_.get(); }
    // Opens a client that authenticates as `name`. The client "admin" has admin permission. The clients "default" and
    // "lab" and the scenario's scripted clients may read and write.
    [[nodiscard]] Result<std::unique_ptr<client::Client>> open_client(const std::string& name,
                                                                      std::uint64_t timeout_ms) const;

    [[nodiscard]] Result<void> start(std::uint16_t id);
    // Starts a learner whose key and description are in the cluster directory.
    [[nodiscard]] Result<void> start_learner(const config::ReplicaEntry& entry);
    // Makes the last learner the replica `id`, after the membership change that has led to `changed`.
    void promote_learner(std::uint16_t id, config::Cluster changed);
    // Kills the replica with SIGKILL and waits until it has exited.
    void kill(std::uint16_t id);
    void kill_at_once(const std::vector<std::uint16_t>& ids);
    // ---- Operations on a replica's data directory
    // Saves a copy of the data directory. A running replica is suspended during the copy, so the copy is what a power
    // failure would leave.
    [[nodiscard]] Result<void> save_disk(std::uint16_t id);
    // These two functions delete a replica's data directory, or replace it with the saved copy. The replica must not be
    // running.
    [[nodiscard]] Result<void> lose_disk(std::uint16_t id);
    [[nodiscard]] Result<void> roll_back_disk(std::uint16_t id);
    [[nodiscard]] bool running(std::uint16_t id) const {
        return remote_ ? remote_->running(id) : processes_.contains(id);
    }
    // Returns the processes that have exited since the last call, except those that this object killed.
    [[nodiscard]] std::vector<Death> take_deaths();
    // Waits for the process to exit and returns how it exited. Returns nullopt if it is still running after
    // `timeout_ms`.
    [[nodiscard]] std::optional<config::ProcessExit> wait_for_end(std::uint16_t id, int timeout_ms);
    [[nodiscard]] std::vector<std::string> last_words(std::uint16_t id, std::size_t lines) const;
    // Sends SIGTERM to all replicas, and SIGKILL to those that still run after a grace period. In an attached cluster,
    // it instead restarts the replicas that are down, clears the faults and deletes the lab's keys. Returns the errors
    // of that, and of all requests to other hosts.
    std::vector<std::string> stop();
    // Calls stop(), and returns `cause` with its errors.
    [[nodiscard]] std::unexpected<Error> abandon(Error cause);

 private:
    LabCluster(std::unique_ptr<Janitor> janitor, config::Cluster cluster, std::filesystem::path loyald)
        : janitor_(std::move(janitor)), cluster_(std::move(cluster)), loyald_(std::move(loyald)) {}

    [[nodiscard]] static Result<std::unique_ptr<LabCluster>> attach(const Scenario& scenario,
                                                                    const RunOptions& options);
    [[nodiscard]] Result<void> install_on_hosts(Placement& placement);
    [[nodiscard]] std::filesystem::path saved_path(std::uint16_t id) const;

    std::unique_ptr<Janitor> janitor_;
    config::Cluster cluster_;
    std::filesystem::path loyald_;
    std::unique_ptr<RemoteProcesses> remote_;  // Set instead of `processes_` if the lab controls them over SSH.
    std::unique_ptr<Attachment> attachment_;
    std::string variable_;  // An entry for the environment of the replicas, or empty.
    std::map<std::uint16_t, config::ProcessHandle> processes_;
    std::vector<config::ProcessHandle> non_voters_;  // The removed members, and then the learner, if there is one.
};

}  // namespace loyal::lab
