// The scenarios of MixKind::leases: minutes of a mostly idle cluster with default timers, whose clients take locks and
// never renew them. Wall clocks are corrected, replicas restart or are upgraded, and a Byzantine replica ends the turns
// of the others early, misstates the elapsed time in its own, falsifies its reports, or gets one of them to leave the
// view alone.
#pragma once

#include "sim/scenario.h"

namespace loyal::sim {

[[nodiscard]] Scenario make_lease_scenario(std::uint64_t seed, const Mix& mix);

}  // namespace loyal::sim
