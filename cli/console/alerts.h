// Derives the console's alerts from the cluster's status. The function does no I/O.
//
// An alert's title, remedy and command are always the console's own. A replica's text appears only as a quotation,
// because a Byzantine replica could use it to recommend a harmful action.
#pragma once

#include <cstdint>
#include <set>

#include "cli/cluster/cluster_status.h"
#include "cli/console/command_lines.h"
#include "cli/terminal/output.h"
#include "consensus/quorum.h"

namespace loyal::cli {

struct AlertContext {
    consensus::Quorum quorum;
    std::set<MemberNumber> local;  // IDs of the replicas that `loyal cluster up` has run on this machine.
    bool key_unknown = false;      // True if no replica responded, and f+1 rejected the console's key.
};

// Returns a JSON array of the type Alert of lab/player/console/data.ts, the most severe first.
[[nodiscard]] Json alerts_of(const ClusterStatus& status, const AlertContext& context, const CommandLines& commands);

}  // namespace loyal::cli
