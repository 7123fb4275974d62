// The metrics about a replica's per-host settings, its log and its audit log.
#pragma once

#include <cstdint>
#include <optional>

#include "base/daemon.h"

namespace loyal::replica {

struct AuditCounts {
    std::uint64_t entries = 0, suppressed = 0, lost = 0;
};

struct OperationsReport {
    // Expiry times of the HTTP certificate and the replica key, in Unix seconds. Nullopt if not applicable.
    std::optional<std::int64_t> certificate_expiry_s, key_expiry_s;
    bool reload_failed = false;
    AuditCounts audit;
    LogCounts log = {};
};

}  // namespace loyal::replica
