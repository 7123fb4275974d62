// Records in a data directory the highest cluster feature version that its data may use, so that an older release does
// not open data that it cannot understand (docs/operate/upgrade.md). The version is stored in the identity file, which
// every release reads first. A release exits if it does not support the recorded version. Release 0.1.0 predates this
// field, so it rejects any identity file that contains the field, and exits too.
#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.h"

namespace loyal::config {

struct Cluster;

// Returns the cluster feature version that is recorded in the data directory's identity file, or 0 if none is recorded.
// Fails if the identity file is missing or corrupt.
[[nodiscard]] Result<std::uint8_t> read_directory_feature_version(const std::filesystem::path& data);
// Raises the cluster feature version recorded in the data directory's identity file to `feature_version`, and never
// lowers it. The update is atomic, and durable when this returns.
[[nodiscard]] Result<void> raise_directory_feature_version(const std::filesystem::path& data,
                                                           std::uint8_t feature_version);
// Returns the cluster feature version that a new data directory of `cluster` records: consensus::feature_version_newest
// if the cluster was created in state format 3, and otherwise 0 (none). An older loyald cannot see state format 3 in
// cluster.toml, but it refuses a directory with a newer feature version.
[[nodiscard]] std::uint8_t initial_directory_feature_version(const Cluster& cluster);

}  // namespace loyal::config
