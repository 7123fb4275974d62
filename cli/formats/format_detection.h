// Detects the format of an imported file from the user's options, the file's name and its first line.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

// Returns the first line that is neither blank nor a comment. If there is none, or it is too long, returns the first
// comment or an empty string.
[[nodiscard]] std::string first_line_in(LineReader lines);
// Returns the format indicated by the options, the file name or the first line, or nullopt if none of them decides it.
[[nodiscard]] std::optional<FileFormat> format_by(const std::string& name, std::string_view line,
                                                  const Dialect& specified);
// Returns the format of a file, and adds a warning to `reading` if the format is a guess. Fails if the format is
// ambiguous or unsupported, or if `specified` has options that do not apply to it.
[[nodiscard]] Answer<FileFormat> format_of_file(const TextFile& text, const std::string& name, const Dialect& specified,
                                                Reading& reading);

}  // namespace loyal::cli
