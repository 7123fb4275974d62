// Writes the TSV lines of `loyal export`. Whatever `loyal import` could take for a convention of another program
// (cli/formats/tsv_survey.h) is escaped as \x{HH}, so an import without options restores every byte. This code does no
// I/O.
#pragma once

#include <string>

#include "cli/formats/record.h"

namespace loyal::cli {

// Returns one line without its newline. `is_first` is true for the first line of a file.
[[nodiscard]] std::string write_tsv_line(const Record& record, bool is_first);

}  // namespace loyal::cli
