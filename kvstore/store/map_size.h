// Chooses the size of LMDB's sparse memory maps. A map is never resized, so its size limits the size of a store.
#pragma once

#include <cstddef>

namespace loyal::kvstore {

// Returns the size of the map of each store that this process opens. The default is limits::lmdb_map_bytes, or the
// largest power of two that fits if the address space is smaller, as under `ulimit -v` or with 39-bit addresses.
[[nodiscard]] std::size_t store_map_bytes();

// Overrides the default for the stores that are opened afterwards.
void set_store_map_bytes(std::size_t bytes);

}  // namespace loyal::kvstore
