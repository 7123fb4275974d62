// LabCluster: a new cluster of real loyald processes with fault injection enabled, in its own directory and on free
// local ports. Its processes are always stopped (by PID) when this object is destroyed or the lab's process dies. The
// directory is removed too, unless RunOptions::keep is set. The class is single-threaded.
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
#include "lab/run/janitor.h"
#include "lab/run/run.h"

namespace loyal::lab {

// Records the exit of a replica process.
struct Death {
    std::uint16_t replica = 0;
    std::string how;  // Describes how the process exited, for example "exit code 64" or "signal 9 (Killed)".
};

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
    [[nodiscard]] const std::filesystem::path& directory() const { return directory_; }
    // Opens a client that authenticates as `name`. The client "admin" has admin permission. The clients "default" and
    // "lab" and the scenario's scripted clients may read and write.
    [[nodiscard]] Result<std::unique_ptr<client::Client>> open_client(const std::string& name,
                                                                      std::uint64_t timeout_ms) const;

    [[nodiscard]] Result<void> start(std::uint16_t id);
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
    [[nodiscard]] bool running(std::uint16_t id) const { return processes_.contains(id); }
    // Returns the processes that have exited since the last call, except those that this object killed.
    [[nodiscard]] std::vector<Death> take_deaths();
    // Waits for the process to exit and returns how it exited. Returns nullopt if it is still running after
    // `timeout_ms`.
    [[nodiscard]] std::optional<config::ProcessExit> wait_for_end(std::uint16_t id, int timeout_ms);
    [[nodiscard]] std::vector<std::string> last_words(std::uint16_t id, std::size_t lines) const;
    // Sends SIGTERM to all replicas, and SIGKILL to those that still run after a grace period.
    void stop();

 private:
    LabCluster(std::filesystem::path directory, std::unique_ptr<Janitor> janitor, config::Cluster cluster,
               std::filesystem::path loyald)
        : directory_(std::move(directory)),
          janitor_(std::move(janitor)),
          cluster_(std::move(cluster)),
          loyald_(std::move(loyald)) {}

    [[nodiscard]] std::filesystem::path saved_path(std::uint16_t id) const;

    std::filesystem::path directory_;
    std::unique_ptr<Janitor> janitor_;
    config::Cluster cluster_;
    std::filesystem::path loyald_;
    std::string variable_;  // An entry for the environment of the replicas, or empty.
    std::map<std::uint16_t, config::ProcessHandle> processes_;
};

}  // namespace loyal::lab
