// Determines the format that a file's name promises, for both `loyal import` and `loyal export`. Letter case is
// ignored.
#pragma once

#include <optional>
#include <string>

#include "cli/formats/record.h"

namespace loyal::cli {

// Returns the format of a file named *.tsv, *.csv, *.jsonl, *.ndjson, *.json, *.env, .env or .env.*, and otherwise
// nullopt.
[[nodiscard]] std::optional<FileFormat> format_of_name(const std::string& path);
// Returns the file's extension if it belongs to a well-known format that is not supported, such as .yaml or .xlsx.
[[nodiscard]] std::optional<std::string> unsupported_extension(const std::string& path);

}  // namespace loyal::cli
