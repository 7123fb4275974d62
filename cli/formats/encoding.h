// Detects the character encoding of an input file and converts it to UTF-8 with iconv. Unicode encodings are detected
// from the first bytes. Legacy encodings cannot be told apart, so the user must name them with --encoding.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

inline constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";

// Detects a file's character encoding from its first bytes (`head`), and returns the encoding's name. It looks for a
// byte order mark, or for the zero bytes that are typical of UTF-16. Returns an empty string if it finds neither. Fails
// if the file is a spreadsheet workbook, an archive or compressed.
[[nodiscard]] Answer<std::string> encoding_of(std::string_view head);
// Converts `text` from `encoding` to UTF-8 and returns a temporary file with the result, without a byte order mark.
// A name such as shift_jis or latin1 stands for the Windows code page that is saved under that name. If that changes
// the result, a warning is added to `reading`. Fails if the text suggests another encoding, unless the name ends in //.
[[nodiscard]] Answer<FileHandle> decoded_copy(const TextFile& text, const std::string& encoding, Reading& reading);

[[nodiscard]] bool is_valid_utf8(std::string_view text);
// Returns the error message for a line or field that is not valid UTF-8. The message suggests using --encoding.
[[nodiscard]] std::string encoding_error_text(std::string_view text);

// Returns a line of a command script without the UTF-8 byte order mark and trailing carriage return that an editor may
// have added. `number` is the line number, starting at 1. Fails if the script is in UTF-16 or UTF-32.
[[nodiscard]] Answer<std::string_view> script_line(std::string_view line, std::uint64_t number);

}  // namespace loyal::cli
