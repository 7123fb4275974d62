// The scratch directory holds everything that the test program creates: clusters, files, and the temporary files of its
// commands. When the program exits or is killed (by a timeout, say), a watchdog kills the replicas under the directory
// and removes it. `loyal cluster up` daemonizes replicas, so they would otherwise run forever.
#pragma once

#include <filesystem>

namespace loyal::system_test {

// The first call creates the directory and starts the watchdog. Throws std::runtime_error if that fails.
[[nodiscard]] const std::filesystem::path& scratch_directory();

}  // namespace loyal::system_test
