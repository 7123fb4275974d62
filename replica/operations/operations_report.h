// What the metrics say of a replica's local settings and its audit log.
#pragma once

#include <cstdint>
#include <optional>

namespace loyal::replica {

struct AuditCounts {
    std::uint64_t entries = 0, suppressed = 0, lost = 0;
};

struct OperationsReport {
    std::optional<std::int64_t> certificate_expiry_s, key_expiry_s;  // since 1970
    bool reload_failed = false;
    AuditCounts audit;
};

}  // namespace loyal::replica
