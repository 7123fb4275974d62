// Converts untrusted input (a replica's status, keys and values) to JSON of a known type and bounded size for the
// console's page. The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/safe_text.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

inline constexpr std::size_t message_bytes_max = 400;

// Returns `count` if JavaScript represents it exactly, and otherwise nullopt.
[[nodiscard]] std::optional<std::uint64_t> exact_count(std::optional<std::uint64_t> count);
// Returns exact_count() as JSON, with null for nullopt.
[[nodiscard]] Json count_or_null(std::optional<std::uint64_t> count);
// Returns display_text() as JSON, with null for nullopt.
[[nodiscard]] Json text_or_null(const std::optional<std::string>& text, std::size_t bytes_max);

// Truncates text to about `bytes_max` bytes plus an ellipsis, and escapes invalid UTF-8, control characters and
// characters that change the text direction as \xNN.
[[nodiscard]] std::string display_text(std::string_view text, std::size_t bytes_max = message_bytes_max);
// Returns display_text() of each line, as a JSON array.
[[nodiscard]] Json display_lines(const std::vector<std::string>& lines, std::size_t bytes_max = message_bytes_max);
// These two functions truncate likewise, and escape with shown_key() and shown_block().
[[nodiscard]] std::string display_key(ByteView key, std::size_t bytes_max = message_bytes_max);
[[nodiscard]] std::string display_value(ByteView value, std::size_t bytes_max);
// Returns a key or prefix as {"hex", "text"}. The page identifies it by `hex` and displays `text`.
[[nodiscard]] Json key_json(ByteView key);
// Returns a failure as {"denied", "message"}.
[[nodiscard]] Json failure_json(const Failure& failure);

}  // namespace loyal::cli
