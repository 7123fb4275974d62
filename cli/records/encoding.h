// Text in other encodings than UTF-8, by iconv. Those of Unicode are known by their beginning. Older ones cannot be
// told from each other, so they have to be named.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/records/text_file.h"

namespace loyal::cli {

inline constexpr std::string_view utf8_mark = "\xEF\xBB\xBF";

// By its byte order mark, or by the zeros of UTF-16. Empty: it does not say. Refuses workbooks and archives.
[[nodiscard]] Answer<std::string> encoding_of(std::string_view head);
// In UTF-8, without a mark.
[[nodiscard]] Answer<FileHandle> decoded_copy(const TextFile& text, const std::string& encoding);

[[nodiscard]] bool is_valid_utf8(std::string_view text);
// What to tell of a line or field that is not.
[[nodiscard]] std::string ask_for_encoding(std::string_view text);

// A line of commands without the mark and the carriage return that an editor added. Refuses UTF-16.
[[nodiscard]] Answer<std::string_view> script_line(std::string_view line, std::uint64_t number);

}  // namespace loyal::cli
