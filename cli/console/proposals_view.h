// The console's view of the proposals that start no epoch (kvstore/operation/system_keys.h).
#pragma once

#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"
#include "client/client.h"

namespace loyal::cli {

// Returns the fields `proposals` and `more_proposals` of the type Members of lab/player/console/data.ts. Blocks.
[[nodiscard]] Answer<Json> proposals_view(client::Client& client);

}  // namespace loyal::cli
