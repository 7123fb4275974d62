// Opens the consensus log and the state in a locked data directory, and deals with whatever is lost or corrupt in them.
#pragma once

#include "replica/disk/data_directory.h"

namespace loyal::replica {

// Fills in the log, the state and the recovery results of `data`, and appends to its warnings.
[[nodiscard]] StartResult<void> recover_log_and_state(const config::Cluster& cluster, OpenedData& data);

}  // namespace loyal::replica
