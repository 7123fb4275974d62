// Implements `loyald --check`, which reports everything that would prevent a replica from starting, and whether its
// peers respond. It changes nothing, so it can run while the replica is running.
#pragma once

#include <functional>

#include "replica/host.h"
#include "replica/operations/local_setup.h"

namespace loyal::replica {

struct OtherOptions {
    bool init = false;  // True if --init was given.
    // Validates the remaining command-line options against the cluster.
    std::function<Result<void>(const config::Cluster&)> validate;
    // Validates the options that depend on this replica, such as the fault that it would start with.
    std::function<Result<void>(const Host&)> validate_for_host;
};

// Runs the startup checks and prints one line per finding to standard output. Returns 0 if the replica could start.
// Otherwise returns the exit code that loyald would give for the first error.
[[nodiscard]] int check_start(const std::filesystem::path& cluster_file, const HostOptions& host,
                              const LocalOptions& local, const OtherOptions& other);

}  // namespace loyal::replica
