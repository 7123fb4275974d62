// Records from a table as spreadsheets save it: which sign divides it, which row is its header, which columns count.
#pragma once

#include "cli/records/record.h"
#include "cli/records/text_file.h"

namespace loyal::cli {

// Unless told otherwise with quotes and without escapes. Some doubts arise only at the end: after an error, none of the
// records counts.
[[nodiscard]] Answer<Reading> read_table(const TextFile& text, const Dialect& dialect, const OnRecord& on_record);

}  // namespace loyal::cli
