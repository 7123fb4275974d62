// `loyal cluster check-restore`: reproduces a restore that another party ran, from inputs that this member trusts or
// can authenticate, and builds the member's data directory from the result.
#pragma once

#include "cli/command.h"

namespace loyal::cli {

void add_restore_check_command(CLI::App& cluster, CommandContext& context);

}  // namespace loyal::cli
