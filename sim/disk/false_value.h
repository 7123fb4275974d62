// Changes a value in a simulated replica's state so that no checksum reveals it.
#pragma once

#include "sim/disk/sim_store.h"

namespace loyal::sim {

// Appends a byte to the current value of a random key. Returns false if it found none.
[[nodiscard]] bool falsify_value(SimStore& store, Random& random);

}  // namespace loyal::sim
