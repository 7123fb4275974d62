// Secret stores, templates and editors add and remove whitespace, so the readers of keys and other secrets ignore it.
#pragma once

#include <algorithm>
#include <string_view>

namespace loyal {

inline constexpr std::string_view whitespace_characters = " \t\r\n";

// Returns `text` without a UTF-8 byte order mark, and without whitespace at either end.
[[nodiscard]] constexpr std::string_view without_outer_whitespace(std::string_view text) noexcept {
    constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
    text.remove_prefix(text.starts_with(byte_order_mark) ? byte_order_mark.size() : 0);
    text.remove_prefix(std::min(text.find_first_not_of(whitespace_characters), text.size()));
    return text.substr(0, text.find_last_not_of(whitespace_characters) + 1);
}

}  // namespace loyal
