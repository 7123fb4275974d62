// Deletes a cluster's files for `loyal cluster wipe` and `reset`.
#pragma once

#include "cli/terminal/failure.h"
#include "config/cluster.h"

namespace loyal::cli {

// Stops the gateway, and deletes the files that `loyal` and `loyald` created for this cluster, and any subdirectories
// left empty. Files that neither program created are kept, with a note if they are in data/, run/ or keys/. Fails if a
// replica is running.
[[nodiscard]] Answer<void> delete_cluster(const config::Cluster& cluster, bool keep_keys);

}  // namespace loyal::cli
