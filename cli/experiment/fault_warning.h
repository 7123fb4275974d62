// The warning of the commands that inject faults. An experiment may exceed the cluster's fault model on purpose, but
// that should not happen by accident.
#pragma once

#include <string>

#include "cli/experiment/operator.h"

namespace loyal::cli {

// Polls the replicas, and returns a line for standard error if there are too many faults or the cluster is not usable.
// Otherwise returns an empty string. A paused replica cannot report its pause, so call this function before a pause,
// with the targets in `pausing`.
[[nodiscard]] std::string fault_warning(const Operator& admin, const ReplicaNumbers& pausing = {});

}  // namespace loyal::cli
