// The shell of `loyal shell` and `loyal demo`.
#pragma once

#include "cli/command.h"

namespace loyal::cli {

void add_keep_going_option(CLI::App* command, bool& keep_going);
// Runs the commands on standard input until it ends or the user exits. Each command inherits `globals`. A script stops
// at its first failure, unless `keep_going` is true.
[[nodiscard]] Answer<Exit> run_shell(const Globals& globals, bool keep_going);

}  // namespace loyal::cli
