// The options of `import` that say how a file is written.
#pragma once

#include "cli/command.h"
#include "cli/records/record.h"

namespace loyal::cli {

void add_dialect_options(CLI::App* command, Dialect& dialect);
// What the parser cannot see.
[[nodiscard]] Answer<void> check_dialect(const Dialect& dialect);

}  // namespace loyal::cli
