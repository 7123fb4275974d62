// Reads a Java .properties file that has neither escapes nor continuation lines. Unlike in a .env file, quotes, $ and a
// # after the value are data.
#pragma once

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

// Calls `on_record` for each property. Fails at a backslash, unless `dialect` turns escapes off.
[[nodiscard]] Answer<Reading> read_properties(const TextFile& text, const Dialect& dialect, const OnRecord& on_record);

}  // namespace loyal::cli
