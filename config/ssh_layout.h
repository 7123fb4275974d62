// Says on which hosts and in which directories `loyal cluster up --ssh` or the lab runs the replicas of a cluster.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::config {

struct SshLayout {
    std::vector<std::string> hosts;  // The destinations for ssh, as [USER@]HOST, by replica ID.
    std::string parent;              // A directory on every host. A relative path starts at the home directory.
    std::string tag;                 // Random hexadecimal digits that make the names of the directories unique.

    // Returns the directory that holds all files of a replica, and nothing else.
    [[nodiscard]] std::string directory_of(std::size_t id) const;
};

// Fails with Errc::invalid_argument if a host could be mistaken for an option, or is not a plain name.
[[nodiscard]] Result<SshLayout> new_ssh_layout(std::vector<std::string> hosts, std::string parent);
// Returns the name or address of each host according to the user's ssh configuration, which may define aliases.
[[nodiscard]] Result<std::vector<std::string>> addresses_of_hosts(const SshLayout& layout);

// Returns the file that holds the layout of the cluster in `directory`.
[[nodiscard]] std::filesystem::path ssh_layout_path(const std::filesystem::path& directory);
[[nodiscard]] Result<void> save_ssh_layout(const std::filesystem::path& directory, const SshLayout& layout);
// Returns nullopt if the cluster was not created with --ssh.
[[nodiscard]] Result<std::optional<SshLayout>> load_ssh_layout(const std::filesystem::path& directory);

}  // namespace loyal::config
