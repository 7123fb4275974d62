// Defines `loyal lab`, `console` and `demo` as absent, for programs that link loyal_cli without the lab (see
// CMakeLists.txt).
#include "cli/command.h"

namespace loyal::cli {

void add_console_command(CLI::App& /*app*/, CommandContext& /*context*/) {}
void add_demo_command(CLI::App& /*app*/, CommandContext& /*context*/) {}
void add_lab_commands(CLI::App& /*app*/, CommandContext& /*context*/) {}

}  // namespace loyal::cli
