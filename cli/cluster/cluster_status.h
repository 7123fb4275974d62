// Combines the replicas' status responses into what `loyal status` and the console show. A field about the whole
// cluster rests on enough reports that one of them is from a correct replica, unless its comment says otherwise.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/cluster/peer_status.h"
#include "cli/cluster/share_status.h"
#include "cli/cluster/upgrade_status.h"
#include "cli/terminal/output.h"
#include "client/client.h"
#include "config/cluster.h"
#include "health/cluster_health.h"

namespace loyal::cli {

struct ClusterStatus {
    health::ReportedStatuses replicas;          // Each replica's own claims.
    std::map<MemberNumber, std::string> names;  // From the cluster file, never from the replicas.
    std::uint32_t epoch = 0;                    // The latest epoch that the client has verified.
    std::string failure_model;                  // As in cluster.toml, with the crash mode.
    health::ClusterHealth health;
    std::optional<std::size_t> change_reporter;  // The position in `replicas` of one that reports the pending change.
    std::optional<UpgradeProgress> upgrade;      // A single replica's claim is enough for this field.
    PeerReports peers;
    std::vector<ThrottledParty> throttled;
    std::vector<kvstore::QuotaUse> quotas;

    // Returns the pending membership change, or null if there is none.
    [[nodiscard]] const health::ReportedStatus::Change* change() const {
        return change_reporter ? &*replicas[*change_reporter].change : nullptr;
    }
};

[[nodiscard]] ClusterStatus cluster_status(const config::Cluster& cluster,
                                           const std::vector<client::ReplicaStatus>& responses);

// Returns the document that `loyal status -w json` prints. `status` must come from `responses`. The row of a replica
// has its response as it was sent, with null for the fields that it left out. The row of an unreachable replica has
// "reachable": false, and the reason in "why".
[[nodiscard]] Json status_document(const ClusterStatus& status, const std::vector<client::ReplicaStatus>& responses);

}  // namespace loyal::cli
