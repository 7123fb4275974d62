// Builds the report of `loyal fault report` and the console's Traitors tab (docs/experiments/report.md), by comparing
// each Byzantine replica's actions with what the other replicas recorded. The function does no I/O.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "cli/experiment/replica_activity.h"
#include "consensus/quorum.h"

namespace loyal::cli {

struct ClusterActivity {
    consensus::Quorum quorum;
    std::map<MemberNumber, ReplicaActivity> replicas;
    std::map<MemberNumber, std::string> missing;  // For each replica that sent no report, the escaped reason.
};

[[nodiscard]] nlohmann::ordered_json traitor_report(const ClusterActivity& cluster);

}  // namespace loyal::cli
