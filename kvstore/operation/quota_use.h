// How much of a storage limit of a governed cluster is used. Replicas report it for monitoring.
#pragma once

#include <cstdint>
#include <string>

namespace loyal::kvstore {

struct QuotaUse {
    std::string organization;
    // Empty for the organization's own quota. Otherwise the organization that holds a grant on its prefixes.
    std::string guest;
    std::uint64_t used_bytes = 0;
    std::uint64_t limit_bytes = 0;  // 0: no limit.
    friend bool operator==(const QuotaUse&, const QuotaUse&) = default;
};

}  // namespace loyal::kvstore
