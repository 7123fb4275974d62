// Measures and shortens text for a terminal. The functions have no side effects and are thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/safe_text.h"

namespace loyal::cli {

// Returns the display width, in terminal columns, of text produced by terminal_safe(). A combining mark counts as zero
// columns and a wide character as two.
[[nodiscard]] std::size_t columns_of(std::string_view text);

// Truncates text to at most `columns_max` terminal columns, ending with "…" if anything was removed. Never separates a
// character from its combining marks.
[[nodiscard]] std::string shortened_to_columns(std::string_view text, std::size_t columns_max);

// Returns the length in bytes of the UTF-8 character at the start of `text`, or 0 if it is not valid UTF-8.
[[nodiscard]] std::size_t utf8_length(std::string_view text);

}  // namespace loyal::cli
