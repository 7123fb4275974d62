// Writes text as a CSV cell that a spreadsheet does not evaluate as a formula.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

namespace loyal {

// Returns true for a decimal number with an optional sign and exponent, such as -1.5e3.
[[nodiscard]] inline bool is_decimal_number(std::string_view text) {
    const auto take = [&text](std::string_view one_of) {
        const bool found = !text.empty() && one_of.contains(text.front());
        text.remove_prefix(found ? 1 : 0);
        return found;
    };
    const auto take_digits = [&text] {
        const std::size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
        text.remove_prefix(count);
        return count;
    };
    take("+-");
    std::size_t digits = take_digits();
    digits += take(".") ? take_digits() : 0;
    if (take("eE")) {
        take("+-");
        digits = std::min(digits, take_digits());
    }
    return digits > 0 && text.empty();
}

// Returns true if a spreadsheet could evaluate `text`: after any white space, it starts with =, +, - or @ (or their
// full-width forms) and is not a number. Quotes do not prevent the evaluation, but a leading apostrophe does.
[[nodiscard]] inline bool looks_like_formula(std::string_view text) {
    constexpr std::array<std::string_view, 8> signs{"=", "+", "-", "@", "＝", "＋", "－", "＠"};
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    return std::ranges::any_of(signs, [&](std::string_view sign) { return text.starts_with(sign); }) &&
           !is_decimal_number(text);
}

// Returns `text` as a field of RFC 4180. It is quoted if `always` is true, or if it contains a quote, a line break or a
// character that spreadsheets use as a delimiter.
[[nodiscard]] inline std::string csv_quoted(std::string_view text, bool always = false) {
    if (!always && text.find_first_of(",;\t\"\r\n") == std::string_view::npos) {
        return std::string(text);
    }
    std::string field = "\"";
    for (const char c : text) {
        field.append(c == '"' ? 2 : 1, c);
    }
    return field + '"';
}

// Returns the CSV field for a label in a report. A label that looks like a formula gets a leading apostrophe.
[[nodiscard]] inline std::string csv_label(const std::string& text) {
    return csv_quoted(looks_like_formula(text) ? "'" + text : text);
}

}  // namespace loyal
