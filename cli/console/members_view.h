// The console's view of the members and the pending proposals, from the same functions as `loyal members` and
// `loyal proposals`.
#pragma once

#include "cli/console/command_lines.h"
#include "cli/members/approver.h"
#include "cli/terminal/output.h"
#include "client/proposals/proposal_records.h"

namespace loyal::cli {

// The reads that are not repeated, because the replicas write each denial to their audit logs.
struct MembersDenials {
    std::optional<Failure> changes;
    client::DeniedReads proposals;
};

// Returns the type Members of lab/player/console/data.ts, and updates `denials`. Blocks. The members are included even
// if the cluster has no quorum or the key may not read the proposals.
[[nodiscard]] Json members_view(const Globals& globals, ApproverClient& approver, const CommandLines& commands,
                                MembersDenials& denials);

}  // namespace loyal::cli
