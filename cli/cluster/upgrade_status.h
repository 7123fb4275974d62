// Derives software versions and the progress of a rolling upgrade from the replicas' status responses
// (docs/operate/upgrade.md). The functions do no I/O.
#pragma once

#include <optional>
#include <string>

#include "health/reported_status.h"

namespace loyal::cli {

struct UpgradeProgress {
    health::ReplicaIds waits_for;  // The replicas that keep the newest feature version from being activated.
    std::string text;
};

// Returns nullopt if no rolling upgrade is in progress.
[[nodiscard]] std::optional<UpgradeProgress> upgrade_progress(const health::ReportedStatuses& replicas);
// Returns the lines about an upgrade that `loyal status` prints below its table.
[[nodiscard]] std::string upgrade_lines(const health::ReportedStatuses& replicas,
                                        const std::optional<UpgradeProgress>& upgrade);

}  // namespace loyal::cli
