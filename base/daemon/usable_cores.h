// Counts the cores that this process may use.
#pragma once

#include <cstddef>
#include <filesystem>

namespace loyal {

// Returns the number of CPUs in the process's affinity mask, or the CPU quota of its cgroups rounded up if that is
// smaller. Tests pass a `root` that has their own proc/ and sys/.
[[nodiscard]] std::size_t usable_cores(const std::filesystem::path& root = "/");

}  // namespace loyal
