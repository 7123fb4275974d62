// Empty, weak definitions of the functions that register commands. A program that links loyal_cli_core without
// loyal_cli therefore has only the commands of the former (see CMakeLists.txt).
#include "cli/command.h"

namespace loyal::cli {

#define HEADING(text)
#define COMMAND(add) \
    [[gnu::weak]] void add(CLI::App& /*app*/, CommandContext& /*context*/) {}
#include "cli/command_list.inc"

// The subcommands of `loyal cluster` and `loyal fault` that are in loyal_cli.
COMMAND(add_assemble_commands)
COMMAND(add_restore_check_command)
COMMAND(add_fault_fields)
COMMAND(add_fault_report)
#undef COMMAND
#undef HEADING

}  // namespace loyal::cli
