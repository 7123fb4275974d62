// Derives software versions and the progress of a rolling upgrade from the replicas' status responses
// (docs/operate/upgrade.md). The functions do no I/O.
#pragma once

#include <optional>
#include <string>

#include "consensus/quorum.h"
#include "health/reported_status.h"

namespace loyal::cli {

struct UpgradeProgress {
    health::ReplicaIds waits_for;  // The replicas that keep the newest feature version from being activated.
    std::string text;
    bool is_unsupported = false;  // True if the replicas of `waits_for` report a release older than 0.7.0.
};

// Returns nullopt if no rolling upgrade is in progress and no replica is too old.
[[nodiscard]] std::optional<UpgradeProgress> upgrade_progress(const health::ReportedStatuses& replicas,
                                                              const consensus::Quorum& quorum);

}  // namespace loyal::cli
