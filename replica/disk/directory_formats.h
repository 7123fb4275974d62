// Selects the on-disk formats of a data directory. The formats follow the cluster feature version, not the installed
// release, so the previous release can still open the directory until a block with a newer feature version is written
// (docs/operate/upgrade.md). Feature version 0 (release 0.1.0) keeps the log in LMDB and uses BLAKE2b checksums.
#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.h"

namespace loyal::replica {

// Returns the cluster feature version recorded in the data directory. Fails with Errc::conflict if a newer release
// wrote the directory.
[[nodiscard]] Result<std::uint8_t> supported_feature_version(const std::filesystem::path& data);
// Returns the cluster feature version recorded in the data directory, and selects the matching on-disk formats. Call it
// at startup, before any write. A directory with no recorded version gets the newest one, unless it holds a log from
// release 0.1.0. Fails with Errc::conflict if a newer release wrote the directory.
[[nodiscard]] Result<std::uint8_t> adopt_formats(const std::filesystem::path& data);
// Raises the cluster feature version recorded in the data directory to `feature_version`. Call it before writing any
// data in that version's on-disk format. If it fails with Errc::disk_full, nothing has changed.
[[nodiscard]] Result<void> raise_formats(const std::filesystem::path& data, std::uint8_t feature_version);

}  // namespace loyal::replica
