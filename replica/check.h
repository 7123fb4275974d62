// `loyald --check`: everything that would keep a replica from starting, and whether its peers answer. It changes
// nothing and takes no lock, so it may run beside the replica.
#pragma once

#include "replica/host.h"
#include "replica/operations/local_setup.h"

namespace loyal::replica {

// A line for each finding on standard output. Gives the exit code of a start that the first error would end, else 0.
[[nodiscard]] int check_start(const std::filesystem::path& cluster_file, const HostOptions& host,
                              const LocalOptions& local);

}  // namespace loyal::replica
