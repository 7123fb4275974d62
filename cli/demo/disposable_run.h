// Runs `loyal demo` in a child process, and cleans up however that process exits.
#pragma once

#include <filesystem>
#include <functional>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// Calls `body` in a child process, with a temporary path at which to create a cluster, and forwards SIGINT, SIGTERM and
// SIGHUP to it. When the child has exited, this restores the terminal, kills the cluster's processes and deletes its
// files. If this process is killed, the lab's Janitor removes the cluster.
//
// Returns the exit code that `body` returned, or 128 plus the number of the signal that killed the child. The calling
// process must have only one thread, and must exit next, because the signals stay blocked.
[[nodiscard]] Answer<Exit> run_disposable(const std::function<Exit(const std::filesystem::path&)>& body);

}  // namespace loyal::cli
