// The two line formats that `loyal import` reads directly. Each line holds one key and its value:
// - TSV: the key, a tab and the value. Tab, newline and backslash are escaped as \t, \n and \\ respectively. Any byte
//   may also be written as \x{HH}, which is the only escape of an export (cli/formats/tsv_export.h).
// - JSON lines: {"key":..,"value":..}. Bytes that are not valid UTF-8 are written as {"base64":".."}.
// Both formats preserve arbitrary bytes, so importing an export restores the same data. This code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "cli/formats/record.h"

namespace loyal::cli {

enum class RecordFormat : std::uint8_t { tsv, jsonl };

// Formats a key and value as one line in `format`, without the trailing newline.
[[nodiscard]] std::string write_record(ByteView key, ByteView value, RecordFormat format);
// Parses one line, given without its newline, and checks the size limits of the key and value. Error messages do not
// include a line number.
[[nodiscard]] Answer<Record> read_record(std::string_view line, RecordFormat format);

// Returns true if `text` starts with \x{HH}.
[[nodiscard]] bool starts_with_hex_escape(std::string_view text);
// Decodes the backslash escapes in a TSV field. `what` is "key" or "value" and appears in the error message.
[[nodiscard]] Answer<Bytes> unescape(std::string_view text, std::string_view what);
// Returns true if the line is empty, or consists only of spaces or only of tabs. Such a line is not a record.
[[nodiscard]] bool is_blank_line(std::string_view line);
// Returns true if the first character of the line, after any spaces, is #.
[[nodiscard]] bool starts_as_comment(std::string_view line);

// Determines the record format from the file extension (.tsv, .jsonl, .ndjson or .json), or else from the first line.
[[nodiscard]] RecordFormat detect_format(std::string_view path, std::string_view first_line);

}  // namespace loyal::cli
