// The cluster that a stopped replica's data folder belongs to, for `inspect` and `restore --from-data`.
#pragma once

#include <filesystem>

#include "cli/terminal/connection.h"

namespace loyal::cli {

// That of --cluster; where none is named, the one in whose folder it lies.
[[nodiscard]] Answer<config::Cluster> cluster_of_data(const Globals& globals, const std::filesystem::path& data);

}  // namespace loyal::cli
