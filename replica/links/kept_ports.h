// KeptPorts: listening sockets that stay open while one Replica gives way to the next. Who calls meanwhile waits in the
// kernel's queue, instead of being told that nobody is there.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/files.h"

namespace loyal::replica {

using KeptPorts = std::map<std::pair<std::string, std::uint16_t>, FileHandle>;  // by address and port

}  // namespace loyal::replica
