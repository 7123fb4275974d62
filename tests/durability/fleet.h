// Fleet runs a cluster of real loyald processes and queries them through the client library. Each can have its own data
// directory (on a separate disk, say) and environment (to preload the kill switch, say). The processes are killed when
// the Fleet is destroyed or the thread that created it exits. Only `open_client` is thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/limits.h"
#include "base/result.h"
#include "client/client.h"
#include "config/cluster.h"
#include "tests/system/process.h"
#include "tests/system/reserved_ports.h"

namespace loyal::durability {

struct FleetOptions {
    std::size_t replicas = 4;
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    std::uint64_t checkpoint_interval = 64;
    std::uint64_t history_revisions = limits::history_revisions_default;
    std::uint64_t log_quota_bytes = 0;
    // The default timers, except that periodic rotation of the primary is off.
    std::uint64_t heartbeat_ms = 50, order_latency_ms = 50, progress_min_ms = 400, tenure_ms = 0,
                  recovery_rotation_ms = 10'000;
    // Returns a replica's data directory. If unset, the data directories are inside the cluster directory.
    std::function<std::filesystem::path(std::uint16_t)> data;
};

using Environment = std::map<std::string, std::string>;

class Fleet {
 public:
    // The state format of all clusters of this run. Set it before the first one is created.
    static inline consensus::StateFormat state_format = consensus::StateFormat::tree;

    // Throws std::runtime_error if the cluster cannot be created.
    Fleet(const std::filesystem::path& directory, FleetOptions options);
    ~Fleet();
    Fleet(const Fleet&) = delete;
    Fleet& operator=(const Fleet&) = delete;

    [[nodiscard]] std::uint16_t size() const { return static_cast<std::uint16_t>(cluster_.replicas.size()); }
    [[nodiscard]] const config::Cluster& cluster() const { return cluster_; }
    [[nodiscard]] std::filesystem::path data(std::uint16_t id) const;

    void start(std::uint16_t id, const Environment& environment = {});
    void start_all();
    // Sends SIGKILL and waits for the process to exit. It is not an error if the process has already exited.
    void kill(std::uint16_t id);
    // Sends SIGTERM. Returns true only if the process exits with code 0 within `limit`.
    [[nodiscard]] bool stop(std::uint16_t id, std::chrono::seconds limit = std::chrono::seconds(20));
    [[nodiscard]] bool running(std::uint16_t id) const;
    // Waits for the process to exit. Returns its exit code, 128 + signal, or -1 if it was killed after `limit`.
    int wait_for_end(std::uint16_t id, std::chrono::seconds limit);
    [[nodiscard]] pid_t pid(std::uint16_t id) const;
    // Returns the last lines of output of the replica's most recently reaped process.
    [[nodiscard]] std::string last_words(std::uint16_t id, std::size_t lines = 5) const;

    [[nodiscard]] std::unique_ptr<client::Client> open_client(const std::string& name, std::uint64_t timeout_ms,
                                                              bool fail_fast = false) const;
    // Returns one object per replica, as in `status -w json`, or null for a replica that does not respond.
    [[nodiscard]] std::vector<nlohmann::json> status();
    [[nodiscard]] std::optional<std::uint16_t> primary();
    // Waits until all running replicas stay at the same height with the same state. Returns an empty string on success,
    // and otherwise the reason. Different states at the same height are reported immediately.
    [[nodiscard]] std::string settle(std::chrono::milliseconds limit = std::chrono::seconds(30));
    // Returns a one-line summary of all replicas, for failure reports.
    [[nodiscard]] std::string describe();
    // Returns the number of proofs of misbehavior that each replica holds, or -1 for one that does not respond.
    [[nodiscard]] std::vector<int> proofs();
    [[nodiscard]] Result<std::string> control(std::uint16_t id, const std::string& line);

 private:
    system_test::ReservedPorts reserved_ports_;
    config::Cluster cluster_;
    FleetOptions options_;
    std::filesystem::path loyald_;
    std::map<std::uint16_t, std::unique_ptr<system_test::Process>> processes_;
    std::map<std::uint16_t, std::string> words_;  // The output of each replica's last reaped process.
    std::unique_ptr<client::Client> operator_;
};

}  // namespace loyal::durability
