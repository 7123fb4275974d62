// Writes the TSV lines of `loyal export`. Whatever `loyal import` could take for a convention of another program
// (cli/formats/tsv_survey.h) is escaped as \x{HH}, so an import without options restores every byte. This code does no
// I/O.
#pragma once

#include <span>
#include <string>

#include "cli/formats/record.h"

namespace loyal::cli {

// Returns one line without its newline. With `escape_start`, the first byte of the key is always escaped.
[[nodiscard]] std::string write_tsv_line(const Record& record, bool escape_start);
// Returns true if the first line of a file that starts with `records` needs `escape_start`, because it could be a
// header row or the start of another format. `more` is true if further records may follow.
[[nodiscard]] bool is_ambiguous_start(std::span<const Record> records, bool more);

}  // namespace loyal::cli
