// Escapes untrusted text before it reaches a terminal or a log. Text from files, arguments, peers and stored values
// must not be able to move the cursor, change colors or the window title, reverse the text direction or forge a line.
// The functions have no side effects and are thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace loyal {

enum class Lines : std::uint8_t {
    kept,     // Newlines and tabs are left unchanged, for multi-line text.
    escaped,  // Newlines and tabs are escaped, for a log line, a table cell or a name inside a message.
};

// Makes untrusted text safe to print on a terminal, by escaping these as \xNN, byte by byte:
// - control characters (C0, DEL, C1) and other unprintable characters;
// - invalid UTF-8;
// - characters that change the text direction;
// - combining marks beyond the first eight on one character.
[[nodiscard]] std::string terminal_safe(std::string_view text, Lines lines);

struct Utf8Character {
    char32_t point = 0;
    std::size_t length = 0;  // Length in bytes; 0 if the input is not valid UTF-8.
};
// Decodes the character at the start of `text`.
[[nodiscard]] Utf8Character character_at(std::string_view text);

// Returns the display width of a code point, or -1 if it is not printable. Uses the C library's Unicode tables
// regardless of the process locale.
[[nodiscard]] int display_width_of(char32_t point);

}  // namespace loyal
