// The options of `loyal import` that describe the format of the input file (--format, --encoding, --delimiter, ...).
#pragma once

#include "cli/command.h"
#include "cli/formats/record.h"

namespace loyal::cli {

void add_dialect_options(CLI::App* command, Dialect& dialect);
// Adds --skip-leased and --keep-leased, which `loyal export` has too.
void add_leased_options(CLI::App* command, LeasedKeys& leased);
// Rejects invalid option combinations that the command-line parser cannot detect, such as --exact with --skip.
[[nodiscard]] Answer<void> check_dialect(const Dialect& dialect);

}  // namespace loyal::cli
