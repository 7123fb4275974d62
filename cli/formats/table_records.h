// Reads key-value records from a CSV or TSV table as saved by a spreadsheet. It detects the delimiter, the header row,
// and the key and value columns.
#pragma once

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

// Parses a table and calls `on_record` for each record. By default, quotes are removed and backslashes are literal.
// Some ambiguities are detected only at the end of the file, so on error the caller must discard the records received
// so far.
[[nodiscard]] Answer<Reading> read_table(const TextFile& text, const Dialect& dialect, const OnRecord& on_record);

}  // namespace loyal::cli
