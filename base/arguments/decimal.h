// The parser for the numbers that users write. They are always decimal, so 010 is ten.
#pragma once

#include <charconv>
#include <cmath>
#include <optional>
#include <string_view>

namespace loyal {

// Returns nullopt unless all of `text` is one finite number that fits into `Number`. A minus sign needs a signed type.
template <class Number>
[[nodiscard]] std::optional<Number> parse_decimal(std::string_view text) {
    Number number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    const bool is_number = error == std::errc() && end == text.data() + text.size() && std::isfinite(number);
    return is_number ? std::optional(number) : std::nullopt;
}

}  // namespace loyal
