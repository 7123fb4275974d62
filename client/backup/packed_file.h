// Recognizes a backup or an etcd snapshot that a backup job has compressed or archived.
#pragma once

#include <filesystem>

#include "base/result.h"

namespace loyal::backup {

// Fails with Errc::invalid_argument, and names the command that unpacks the file, if it has a common format for
// compression or archives. Any other path passes, even one that cannot be read.
[[nodiscard]] Result<void> check_not_packed(const std::filesystem::path& path);

}  // namespace loyal::backup
