// A cluster of real replicas in a temporary folder, driven through `loyal` as a user would.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "tests/system/process.h"
#include "tests/system/reserved_ports.h"

namespace loyal::system_test {

// Runs `loyal` with `words`, which create a cluster in `directory`, and reserves the cluster's ports. It repeats the
// command if a concurrent test has picked one of them, and throws if the command fails.
void create_on_reserved_ports(const std::filesystem::path& directory, std::vector<std::string> words,
                              ReservedPorts& ports);

class ClusterOfProcesses {
 public:
    // `init` holds extra options for `loyal cluster init`. The cluster uses free ports.
    explicit ClusterOfProcesses(const std::vector<std::string>& init = {});
    ~ClusterOfProcesses();  // stops everything and removes the folder
    ClusterOfProcesses(const ClusterOfProcesses&) = delete;
    ClusterOfProcesses& operator=(const ClusterOfProcesses&) = delete;

    [[nodiscard]] const std::filesystem::path& directory() const { return directory_; }
    // Returns a path for a test's own file, next to the cluster directory.
    [[nodiscard]] std::string path(const std::string& name) const { return (scratch_ / name).string(); }

    // Starts the cluster. Fails the test unless a quorum is serving afterwards.
    void up(const std::vector<std::string>& options = {});
    Ran down(const std::vector<std::string>& options = {}) const;

    // Runs `loyal --cluster DIRECTORY WORDS...`.
    Ran loyal(const std::vector<std::string>& words, const std::string& input = "",
              std::chrono::seconds limit = std::chrono::seconds(60)) const;
    [[nodiscard]] std::unique_ptr<Process> start_loyal(const std::vector<std::string>& words) const;
    // Starts one replica in the foreground, as a process supervisor would.
    [[nodiscard]] std::unique_ptr<Process> start_loyald(int id) const;

    [[nodiscard]] nlohmann::json status() const;
    [[nodiscard]] nlohmann::json status_of(int id) const;
    // The replica that calls itself primary in the highest view, if any.
    [[nodiscard]] std::optional<int> primary() const;
    [[nodiscard]] int await_primary() const;
    // True when all reachable replicas have executed the same height and `id` is among them.
    [[nodiscard]] bool caught_up(int id) const;
    [[nodiscard]] pid_t pid_of(int id) const;
    void kill(int id) const;

    // Returns the key's value, or "<exit code>" if the read fails.
    [[nodiscard]] std::string get(const std::string& key) const;
    [[nodiscard]] std::string log_of(int id) const;
    // Waits for `text` to appear in the replica's log, which is written asynchronously.
    [[nodiscard]] bool logs(int id, const std::string& text) const;
    // Returns the logs of all replicas, for use in a failure message.
    [[nodiscard]] std::string all_logs() const;

 private:
    std::filesystem::path scratch_;
    std::filesystem::path directory_;
    ReservedPorts reserved_ports_;
};

[[nodiscard]] std::string read_text(const std::filesystem::path& path);
void write_text(const std::filesystem::path& path, const std::string& text);

}  // namespace loyal::system_test
