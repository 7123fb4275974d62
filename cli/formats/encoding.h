// Turns the bytes of an input file into UTF-8 text. The byte order mark or --encoding names the encoding, and an input
// with neither must be UTF-8. No encoding is guessed.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

inline constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";

// Returns the encoding that the byte order mark at the start of `head` names, or an empty string if there is no mark.
// Fails if the file is a spreadsheet workbook, an archive, a backup or compressed.
[[nodiscard]] Answer<std::string> encoding_of(std::string_view head);
// Converts `text` from `encoding` to UTF-8 and returns a temporary file with the result, without a byte order mark.
// A name such as shift_jis or latin1 stands for the Windows code page that is saved under that name, unless it ends
// in //.
[[nodiscard]] Answer<FileHandle> decoded_copy(const TextFile& text, const std::string& encoding, Reading& reading);

// These two functions fail at the first line that is not valid UTF-8 or has a zero byte. Without the second rule,
// ASCII in UTF-16 would pass as UTF-8.
[[nodiscard]] Answer<void> check_text(std::string_view lines, std::uint64_t first_line);
[[nodiscard]] Answer<void> check_text(const TextFile& text);

// Returns a line of a command script without the UTF-8 byte order mark and trailing carriage return that an editor may
// have added. `number` is the line number, starting at 1. Fails at the mark of UTF-16 or UTF-32.
[[nodiscard]] Answer<std::string_view> script_line(std::string_view line, std::uint64_t number);

}  // namespace loyal::cli
