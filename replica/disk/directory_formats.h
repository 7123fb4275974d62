// Reads and sets the cluster feature version of a data directory, which keeps a release from opening data that it
// cannot read (config/directory_feature_version.h). It follows the blocks in the log, not the installed release, so the
// previous release can open the directory until a block with a newer feature version is written.
#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.h"

namespace loyal::replica {

// Returns the cluster feature version recorded in the data directory. Fails with Errc::conflict if a newer release
// wrote the directory.
[[nodiscard]] Result<std::uint8_t> supported_feature_version(const std::filesystem::path& data);
// Like supported_feature_version(), but first records a version in a directory that has none. Call it at startup,
// before any write to the log or the state.
// - A directory that was never opened gets the newest version.
// - Any other one is from release 0.1.0, which can read neither segment files nor XXH3 checksums. It gets the version
// of
//   release 0.2.0, which introduced both. The replica then still knows that its cluster has an old feature version.
[[nodiscard]] Result<std::uint8_t> adopt_feature_version(const std::filesystem::path& data);

}  // namespace loyal::replica
