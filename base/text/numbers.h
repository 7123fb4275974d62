// Parses numbers. The base is never taken from the text, so 010 is ten and 0x10 is invalid. A minus sign needs a signed
// type, and neither a plus sign nor whitespace is accepted.
#pragma once

#include <charconv>
#include <cmath>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace loyal {

template <class Number>
struct LeadingNumber {
    std::optional<Number> number;  // nullopt unless the text starts with a finite number that fits into `Number`
    std::string_view rest;         // The text after the number, such as a unit.
};

// `base` applies only to integers.
template <class Number>
[[nodiscard]] LeadingNumber<Number> parse_leading_number(std::string_view text, [[maybe_unused]] int base = 10) {
    Number number = 0;
    const char* const end = text.data() + text.size();
    std::from_chars_result parsed{};
    if constexpr (std::integral<Number>) {
        parsed = std::from_chars(text.data(), end, number, base);
    } else {
        parsed = std::from_chars(text.data(), end, number);
    }
    return {parsed.ec == std::errc() && std::isfinite(number) ? std::optional(number) : std::nullopt,
            std::string_view(parsed.ptr, end)};
}

// Returns nullopt unless all of `text` is one finite number that fits into `Number`.
template <class Number>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text, int base = 10) {
    const auto [number, rest] = parse_leading_number<Number>(text, base);
    return rest.empty() ? number : std::nullopt;
}

// Fills `out` from exactly two hexadecimal digits per byte, in either case. Returns false for any other text, and may
// then have changed `out`. The time does not depend on valid digits, so they may be a secret.
[[nodiscard]] bool parse_hex(std::string_view text, std::span<std::uint8_t> out);

}  // namespace loyal
