// Prints the end of a replica's log file and optionally follows it, like `tail -f`.
#pragma once

#include <cstddef>
#include <filesystem>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// Prints the last `lines` lines of the file. With `follow`, it then prints appended text until writing to standard
// output fails or a signal arrives. If the file is truncated, printing restarts from its beginning.
[[nodiscard]] Answer<Exit> show_log(const std::filesystem::path& path, std::size_t lines, bool follow);

}  // namespace loyal::cli
