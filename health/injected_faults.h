// Finds the replicas that an injected fault makes faulty, even before the fault has had an effect.
#pragma once

#include "health/cluster_health.h"

namespace loyal::health {

// Reads the field "fault" of each row. Faults that a replica can work with, such as a delay, are left out.
[[nodiscard]] Faults injected_faults(const consensus::Quorum& quorum, const ReportedStatuses& statuses);

}  // namespace loyal::health
