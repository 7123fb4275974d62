// The layout of the files that `loyal export` writes: TSV, CSV, JSON lines, or a JSON array with one record per line.
// This code does no I/O.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/formats/record.h"

namespace loyal::cli {

// Returns the format that the name of an export file promises, or TSV if it promises none. Fails if the name promises a
// format that cannot be exported.
[[nodiscard]] Answer<FileFormat> export_format_of(const std::string& path);

// Returns the line that precedes the records, without its newline, or an empty view if the format has none.
[[nodiscard]] std::string_view export_opening(FileFormat format);
// Returns the text to append for `records`. `first` is true if the file has no records yet.
[[nodiscard]] std::string export_entries(std::span<const Record> records, FileFormat format, bool first);
// Returns the text that completes the file. `empty` is true if the file has no records.
[[nodiscard]] std::string_view export_closing(FileFormat format, bool empty);
// Parses one record of an export, given without the comma or newline that follows it.
[[nodiscard]] Answer<Record> read_export_entry(std::string_view text, FileFormat format);

}  // namespace loyal::cli
