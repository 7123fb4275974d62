// Replaces a local experimental cluster with an empty one, for `loyal cluster reset`. This works on files and processes
// only: replicas have no request that deletes evidence.
#pragma once

#include <filesystem>

#include "cli/terminal/failure.h"
#include "config/cluster.h"

namespace loyal::cli {

// Loads the cluster at `path`. Fails unless it allows experiments, and runs entirely from its own directory or was
// created with --ssh.
[[nodiscard]] Answer<config::Cluster> load_resettable_cluster(const std::filesystem::path& path);
// Kills the processes of `old` and deletes its files. Returns the new cluster, which is not running yet.
[[nodiscard]] Answer<config::Cluster> replace_cluster(const config::Cluster& old);

}  // namespace loyal::cli
