// The console's view of the proposals that start no epoch (kvstore/operation/system_keys.h).
#pragma once

#include "cli/console/command_lines.h"
#include "cli/members/approver_client.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

// Returns the fields `proposals` and `more_proposals` of the type Members of lab/player/console/data.ts. Blocks.
[[nodiscard]] Answer<Json> proposals_view(ApproverClient& approver, const CommandLines& commands);

}  // namespace loyal::cli
