// How much of a storage limit of a governed cluster is used. Replicas report it for monitoring.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace loyal::kvstore {

// When a quota will be full if it keeps growing at the observed rate (replica/quota_forecaster.h).
struct QuotaForecast {
    std::uint64_t full_in_s = 0;
    std::uint64_t bytes_per_hour = 0;
};

struct QuotaUse {
    // Old versions that stay charged until the cluster's time reaches `until_ms`.
    struct History {
        std::uint64_t until_ms = 0, bytes = 0;
    };

    std::string organization;
    // Empty for the organization's own quota. Otherwise the organization that holds a grant on its prefixes.
    std::string guest;
    std::uint64_t used_bytes = 0;
    std::uint64_t limit_bytes = 0;  // 0: no limit.
    std::optional<QuotaForecast> forecast = {};
    // A replica's status omits the next two fields.
    std::vector<History> history = {};      // Part of `used_bytes`. Oldest first.
    std::uint64_t history_lifetime_ms = 0;  // The longest time for which new history stays charged.
};

}  // namespace loyal::kvstore
