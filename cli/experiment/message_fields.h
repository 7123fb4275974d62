// `loyal fault fields`: lists the kinds of message, and the fields of each, that a traitor file can name.
#pragma once

#include "cli/command.h"

namespace loyal::cli {

void add_fault_fields(CLI::App& group, CommandContext& context);

}  // namespace loyal::cli
