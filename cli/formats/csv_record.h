// The CSV rows that `loyal export` writes. No cell is a formula to a spreadsheet, and `loyal import` restores all
// bytes. A leading apostrophe marks the cells that differ from the stored data:
// - '=1+1 is the text =1+1, which a spreadsheet would evaluate.
// - 'base64:/w== holds bytes that are not text.
// - Text that could be mistaken for one of these two forms gets one more apostrophe.
#pragma once

#include <string>
#include <string_view>

#include "cli/formats/record.h"

namespace loyal::cli {

inline constexpr std::string_view csv_header = "key,value";

// Returns true if a cell, without its quotes, has one of the marked forms.
[[nodiscard]] bool is_marked_cell(std::string_view cell);
// Returns true if a cell is what a spreadsheet makes of a comment line: # alone, or followed by a space.
[[nodiscard]] bool is_comment_cell(std::string_view cell);
// Returns true if `bytes` are exported as a marked cell.
[[nodiscard]] bool needs_mark(ByteView bytes);
// Returns the bytes that a cell stands for.
[[nodiscard]] Answer<Bytes> unmarked_cell(const std::string& cell);

// Returns one row without its final newline. The row contains line breaks if the key or the value does.
[[nodiscard]] std::string write_csv_record(ByteView key, ByteView value);
// Parses the output of write_csv_record(), and fails for any other text.
[[nodiscard]] Answer<Record> read_csv_record(std::string_view row);

}  // namespace loyal::cli
