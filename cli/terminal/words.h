// Splits a line of `loyal shell` into arguments, using the quoting rules of a Unix shell:
// - Whitespace separates arguments, and # at the start of an argument begins a comment.
// - Text in 'single quotes' is literal. Text in "double quotes" is literal except for the escapes \\ and \".
// - Outside quotes, a backslash makes the next character literal.
// - $'...' supports the escapes \n, \t, \r, \\, \', \" and \xNN for any byte.
// Nothing is expanded: $NAME, *, ~, | and > are ordinary text. The functions have no side effects.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// Splits a line into arguments. Fails with exit code 2 on an unclosed quote, a trailing backslash or an unknown escape.
[[nodiscard]] Answer<std::vector<std::string>> split_words(std::string_view line);

// A partial command line, split for tab completion.
struct TypedWords {
    std::vector<std::string> before;  // The complete words before the one being typed.
    std::string last;                 // The word being typed, unquoted. Empty if the line ends with whitespace.
    std::size_t begin = 0;  // Offset in the line at which the word being typed starts, including any opening quote.
    bool comment = false;   // True if the cursor is inside a comment.
};
// Splits a partial line. Unlike split_words(), it tolerates syntax errors such as an unclosed quote and returns what it
// has parsed so far.
[[nodiscard]] TypedWords typed_words(std::string_view line);

// Quotes a word, or a prefix of one, so that split_words() returns exactly the same bytes.
[[nodiscard]] std::string quote_word(std::string_view word);

}  // namespace loyal::cli
