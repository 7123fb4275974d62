// Classifies and names the usage of a storage quota, so that replicas and `loyal status` warn alike. The alert rules in
// docs/monitoring/rules.yml repeat the two thresholds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/quota_use.h"

namespace loyal::kvstore {

// Maximum number of quotas in a replica's status and in its metrics. The fullest ones are listed.
inline constexpr std::size_t quotas_listed_max = 128;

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

// Orders quotas by level, and within a level by the used part of the limit, the fullest first.
[[nodiscard]] inline bool is_fuller(const QuotaUse& a, const QuotaUse& b) {
    const auto rank = [](const QuotaUse& use) {
        const auto limit = static_cast<double>(use.limit_bytes);
        return std::pair(level_of(use), use.limit_bytes == 0 ? 0.0 : static_cast<double>(use.used_bytes) / limit);
    };
    return rank(a) > rank(b);
}

// Returns, for example, "the storage quota of org-a is nearly full".
[[nodiscard]] inline std::string warning_of(const QuotaUse& use) {
    return "the storage quota of " +
           (use.guest.empty() ? use.organization : use.guest + " on the prefixes of " + use.organization) +
           (level_of(use) == QuotaLevel::full ? " is full" : " is nearly full");
}

}  // namespace loyal::kvstore
