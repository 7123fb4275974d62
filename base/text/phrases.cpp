#include "base/text/phrases.h"

#include <fmt/format.h>

#include <ctime>

namespace loyal {

std::string pluralize(std::uint64_t count, std::string_view singular, std::string_view plural) {
    return count != 1 && plural.empty() ? fmt::format("{} {}s", count, singular)
                                        : fmt::format("{} {}", count, count == 1 ? singular : plural);
}

std::string rfc3339(std::uint64_t wall_ms) {
    const auto seconds = static_cast<std::time_t>(wall_ms / 1'000);
    std::tm utc{};
    ::gmtime_r(&seconds, &utc);  // Cannot fail: the year of any `wall_ms` fits into an int.
    return fmt::format("{}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday,
                       utc.tm_hour, utc.tm_min, utc.tm_sec, wall_ms % 1'000);
}

}  // namespace loyal
