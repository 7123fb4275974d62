// Access to the machine's system clocks. The replica's protocol clock reads the wall clock only through this header.
#pragma once

#include "replica/node/slewed_clock.h"

namespace loyal::replica {

[[nodiscard]] ClockSource machine_clocks();

}  // namespace loyal::replica
