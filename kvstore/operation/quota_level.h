// Classifies and names the usage of a storage quota, so that replicas and `loyal status` warn alike. The alert rules in
// docs/monitoring/rules.yml repeat the two thresholds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>

#include "base/limits.h"
#include "kvstore/operation/quota_use.h"

namespace loyal::kvstore {

// Maximum number of quotas in a replica's status and in its metrics. The fullest ones are listed.
inline constexpr std::size_t quotas_listed_max = 128;
// A quota has a forecast only if it will be full within this time.
inline constexpr std::uint64_t forecast_horizon_s = std::uint64_t{6} * 3'600;

enum class QuotaLevel : std::uint8_t { ok, low, full };

[[nodiscard]] constexpr const char* name_of(QuotaLevel level) {
    return level == QuotaLevel::full ? "full" : level == QuotaLevel::low ? "low" : "ok";
}

// Returns `low` from 80 % on. Writes fail before the usage reaches the limit exactly, so a quota is `full` when more
// than 95 % is used and the largest value no longer fits.
[[nodiscard]] inline QuotaLevel level_of(const QuotaUse& use) {
    if (use.limit_bytes == 0) {
        return QuotaLevel::ok;
    }
    const std::uint64_t free_bytes = use.limit_bytes - std::min(use.used_bytes, use.limit_bytes);
    if (free_bytes <= (use.limit_bytes - 1) / 20 && free_bytes < limits::value_bytes_max) {
        return QuotaLevel::full;
    }
    return free_bytes <= use.limit_bytes / 5 ? QuotaLevel::low : QuotaLevel::ok;
}

// Orders quotas by level, then those with a forecast first, then by the used part of the limit, the fullest first.
[[nodiscard]] inline bool is_fuller(const QuotaUse& a, const QuotaUse& b) {
    const auto rank = [](const QuotaUse& use) {
        const auto limit = static_cast<double>(use.limit_bytes);
        return std::tuple(level_of(use), use.forecast.has_value(),
                          use.limit_bytes == 0 ? 0.0 : static_cast<double>(use.used_bytes) / limit);
    };
    return rank(a) > rank(b);
}

[[nodiscard]] inline std::string quota_name(const QuotaUse& use) {
    return "the storage quota of " +
           (use.guest.empty() ? use.organization : use.guest + " on the prefixes of " + use.organization);
}

// Returns, for example, "the storage quota of org-a is nearly full".
[[nodiscard]] inline std::string warning_of(const QuotaUse& use) {
    return quota_name(use) + (level_of(use) == QuotaLevel::full ? " is full" : " is nearly full");
}

// Returns, for example, " will be full in about 2 h 15 min at the rate observed in the last 10 minutes".
[[nodiscard]] inline std::string forecast_text(const QuotaForecast& forecast) {
    const std::uint64_t minutes = (forecast.full_in_s + 59) / 60;
    return " will be full in about " + (minutes < 60 ? "" : std::to_string(minutes / 60) + " h ") +
           std::to_string(minutes % 60) + " min at the rate observed in the last 10 minutes";
}

// Returns what to change so that a quota with a forecast does not become full.
[[nodiscard]] inline std::string forecast_remedy(const QuotaUse& use) {
    if (!use.guest.empty()) {
        return "write less, or ask " + use.organization + " to run `loyal auth limit '" + use.guest + "' SIZE`";
    }
    return "write less, run `loyal members set quota." + use.organization +
           "=SIZE`, or shorten the retention if `loyal usage` shows mostly history";
}

}  // namespace loyal::kvstore
