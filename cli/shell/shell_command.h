// The shell of `loyal shell` and `loyal demo`.
#pragma once

#include "cli/terminal/connection.h"

namespace loyal::cli {

// Runs the commands on standard input until it ends or the user exits. Each command inherits `globals`.
[[nodiscard]] Answer<Exit> run_shell(const Globals& globals);

}  // namespace loyal::cli
