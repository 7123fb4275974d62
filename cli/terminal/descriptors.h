// Lists the file descriptors of this process, so that a child process gets only those that are meant for it.
#pragma once

#include <set>

namespace loyal::cli {

// Returns an empty set if /proc is not mounted.
[[nodiscard]] std::set<int> open_descriptors();
// Returns the descriptors that were open at the first call, which main() makes before it opens any file.
const std::set<int>& inherited_descriptors();

}  // namespace loyal::cli
