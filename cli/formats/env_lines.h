// Reads a .env file: NAME=VALUE lines with an optional `export`, quotes and # comments. Variables are not expanded.
#pragma once

#include <optional>
#include <string_view>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

// Returns the next line without its LF or CRLF, or nullopt at the end. Fails at any other carriage return.
[[nodiscard]] Answer<std::optional<std::string_view>> next_text_line(LineReader& lines);
// Returns NAME if `line` has the form [export] NAME=..., and otherwise an empty view.
[[nodiscard]] std::string_view assigned_name(std::string_view line);
// Calls `on_record` for each assignment. Of `dialect`, the options quotes, escapes, comments and keep_variables
// apply.
[[nodiscard]] Answer<Reading> read_env_lines(const TextFile& text, const Dialect& dialect, const OnRecord& on_record);

}  // namespace loyal::cli
