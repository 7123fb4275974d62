// Text formatting for reports: escapes arbitrary bytes and formats numbers and lists for readers. The functions are
// pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace loyal::lab {

inline constexpr std::size_t shown_bytes_max = 300;

// Converts bytes to valid UTF-8 without control characters, writing other bytes as \xNN. Text longer than `bytes_max`
// is cut at a character boundary and gets an ellipsis.
[[nodiscard]] std::string readable(std::string_view bytes, std::size_t bytes_max = shown_bytes_max);
// Like readable(), but also escapes HTML special characters, for use in element content and quoted attributes.
[[nodiscard]] std::string html(std::string_view bytes, std::size_t bytes_max = shown_bytes_max);

// Returns the smallest of 1, 2 and 5 times a power of ten that is at least `least`.
[[nodiscard]] double round_step(double least);
// Formats a number with two or three significant digits, or as a whole number if it is large: "0.82", "12.3", "1,204".
[[nodiscard]] std::string number_text(double value);
[[nodiscard]] std::string count_text(std::uint64_t value);  // Formats a count, for example "12,345".
[[nodiscard]] std::string seconds_text(double seconds);     // Formats a duration, for example "1.52 s" or "340 ms".
[[nodiscard]] std::string ms_text(double ms);               // Formats a latency, for example "4.1 ms".
// Formats a count with its noun: "1 fault", "3 faults".
[[nodiscard]] std::string counted(std::uint64_t count, std::string_view singular, std::string_view plural = {});
// Makes the first letter a capital.
[[nodiscard]] std::string capitalized(std::string text);
// Turns a clause into a sentence, with a capital and one full stop. An empty clause stays empty.
[[nodiscard]] std::string sentence(std::string clause);
// Joins words into an English list: "0", "0 and 2", "0, 1 and 2".
[[nodiscard]] std::string listed(const std::vector<std::string>& words);
// Formats a list of replica IDs, for example "replica 0" or "replicas 0 and 2".
[[nodiscard]] std::string replicas_text(const std::vector<std::uint16_t>& ids);

}  // namespace loyal::lab
