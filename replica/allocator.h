// Configures loyald's memory allocator.
#pragma once

namespace loyal::replica {

// Must be called before other threads start. Does nothing unless the program is linked with mimalloc.
void configure_allocator();

}  // namespace loyal::replica
