// cluster assemble, check: a cluster of parties that each made their own keys.
#pragma once

#include "cli/command.h"

namespace loyal::cli {

void add_assemble_commands(CLI::App& cluster, CommandContext& context);

}  // namespace loyal::cli
