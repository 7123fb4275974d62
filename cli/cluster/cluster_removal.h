// The file operations of `loyal cluster wipe`.
#pragma once

#include <filesystem>
#include <vector>

#include "base/result.h"
#include "config/cluster.h"

namespace loyal::cli {

// Deletes the files that `loyal` and `loyald` created for this cluster, and the directories that are then empty.
// Returns the entries of data/, run/ and keys/ that were kept because they are, or contain, anything else.
[[nodiscard]] Result<std::vector<std::filesystem::path>> remove_cluster_files(const config::Cluster& cluster,
                                                                              bool keep_keys);

}  // namespace loyal::cli
