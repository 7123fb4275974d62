// Records of `import` and `export`: one key and value a line, as TSV (key TAB value; tab, newline and backslash are
// written \t, \n, \\) or as JSON lines ({"key":..,"value":..}, bytes that are no UTF-8 as {"base64":".."}). Both carry
// arbitrary bytes; what `export` writes, `import` reads back to the same bytes. No threads, no network.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "cli/records/record.h"

namespace loyal::cli {

enum class RecordFormat : std::uint8_t { tsv, jsonl };

// Without the newline at the end.
[[nodiscard]] std::string write_record(ByteView key, ByteView value, RecordFormat format);
// `line` without its newline. Checks the limits of keys and values too. Errors say what is wrong, not where.
[[nodiscard]] Answer<Record> read_record(std::string_view line, RecordFormat format);

// A field of TSV without its escapes. `what`: "key" or "value".
[[nodiscard]] Answer<Bytes> unescape(std::string_view text, std::string_view what);
// Blanks alone, or tabs alone: no record of either format.
[[nodiscard]] bool is_blank_line(std::string_view line);

// From the file's extension (.tsv, .jsonl, .ndjson, .json), else from its first line.
[[nodiscard]] RecordFormat detect_format(std::string_view path, std::string_view first_line);

}  // namespace loyal::cli
