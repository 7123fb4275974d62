// Decides which cluster a backup or a data directory must come from. A cluster is selected by --cluster, by
// LOYAL_CLUSTER, or by being in the default location, and the data of any other cluster is refused.
#pragma once

#include <filesystem>
#include <string>

#include "cli/command.h"
#include "client/backup/verify.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class Option;
}

namespace loyal::cli {

struct BackupOrigin {
    std::string named;                     // The value of --from-cluster: a cluster ID, "etcd", or empty.
    const CLI::Option* cluster = nullptr;  // The global option --cluster.
};

CLI::Option* add_origin_option(CLI::App& app, CLI::App* command, BackupOrigin& origin);

// These two functions fail with Errc::unauthentic if `file` is not from the named or selected cluster.
[[nodiscard]] Result<void> check_backup_origin(const Globals& globals, const BackupOrigin& origin,
                                               const std::string& file, const backup::BackupFacts& facts);
[[nodiscard]] Result<void> check_etcd_origin(const Globals& globals, const BackupOrigin& origin,
                                             const std::string& file);
[[nodiscard]] Failure origin_failure_of(const Error& error);

// Returns the selected cluster. If there is none, returns the cluster of the data directory `data` from a cluster.toml
// in a parent directory. The caller must check that `data` belongs to the result.
[[nodiscard]] Answer<config::Cluster> cluster_of_data(const Globals& globals, const std::filesystem::path& data);

}  // namespace loyal::cli
