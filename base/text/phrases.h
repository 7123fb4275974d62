// Formats counts and times for messages.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace loyal {

// Returns "1 key" or "3 keys". Pass `plural` if it is not `singular` plus "s".
[[nodiscard]] std::string pluralize(std::uint64_t count, std::string_view singular, std::string_view plural = {});

// Formats a Unix time in milliseconds as UTC, for example "2026-01-31T09:15:00.250Z".
[[nodiscard]] std::string rfc3339(std::uint64_t wall_ms);

}  // namespace loyal
