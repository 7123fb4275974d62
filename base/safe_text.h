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

// The following functions show keys and values that another party may have chosen to mislead the reader.
//
// Returns the text in double quotes. Ordinary text in the common scripts stays readable. Invisible and look-alike
// characters become \u{HEX}, and N > 2 spaces become \s{N}. Invalid UTF-8 gives `0xHEX (binary)`.
[[nodiscard]] std::string quoted_text(std::string_view text);
// Does the same for a key, prefix or name, and adds `(not ASCII: "...")` if the result has other characters.
[[nodiscard]] std::string quoted_key(std::string_view key);
// Returns true for one ASCII word that cannot be mistaken for the punctuation of a sentence around it.
[[nodiscard]] bool is_plain_word(std::string_view text);
// Returns a plain word as it is, and otherwise quoted_key().
[[nodiscard]] std::string shown_key(std::string_view key);
// Returns text that hides nothing as it is, and otherwise quoted_text(). The text must have a column or line to itself.
[[nodiscard]] std::string shown_text(std::string_view text);
// Escapes like quoted_text(), but keeps the layout, for text that a frame delimits.
[[nodiscard]] std::string shown_block(std::string_view text);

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
