// The options of `loyal import` that describe the format of the input file (--format, --encoding, --delimiter, ...).
#pragma once

#include <string>

#include "cli/command.h"
#include "cli/data/transfer_settings.h"
#include "cli/formats/record.h"

namespace loyal::cli {

void add_dialect_options(CLI::App* command, Dialect& dialect);
// Adds --skip-leased and --keep-leased, which `loyal export` has too.
void add_leased_options(CLI::App* command, LeasedKeys& leased);
// Rejects invalid option combinations that the command-line parser cannot detect, such as --exact with --skip.
[[nodiscard]] Answer<void> check_dialect(const Dialect& dialect);

// Returns the options that produce `dialect`, such as "--skip 2".
[[nodiscard]] TransferSettings dialect_settings(const Dialect& dialect);
// Returns the word for `format` in --format.
[[nodiscard]] std::string name_of_format(FileFormat format);
// Returns --skip-leased, --keep-leased, or an empty string for the default.
[[nodiscard]] std::string leased_option(LeasedKeys leased);

}  // namespace loyal::cli
