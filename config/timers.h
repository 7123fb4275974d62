// Whether timers make sense together, for whoever has timers and no cluster yet.
#pragma once

#include "base/result.h"
#include "config/cluster.h"

namespace loyal::config {

// Errc::invalid_argument names the first that does not, as reading cluster.toml would.
[[nodiscard]] Result<void> check_timers(const Timers& timers);

}  // namespace loyal::config
