// Persists an injected fault that takes effect at the next start, such as the Byzantine behavior `amnesia`. The fault
// is stored in the file `fault` in the data directory, which is read at startup only if the cluster allows experiments.
#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"
#include "faults/fault.h"

namespace loyal::replica {

// Saves an injected fault in the data directory, replacing any saved one, so that it takes effect at the next start. If
// `fault` is not of a kind that survives a restart, the saved fault is only removed.
[[nodiscard]] Result<void> keep_fault(const std::filesystem::path& data, const faults::Fault& fault);
// Returns the stored fault specification, or an empty string if there is none. Fails with Errc::corrupted if the file
// does not hold a valid fault.
[[nodiscard]] Result<std::string> kept_fault(const std::filesystem::path& data);

}  // namespace loyal::replica
