// Reads the list of registered clients from the replicated state. This requires admin permission on all keys.
#pragma once

#include <vector>

#include "cli/terminal/failure.h"
#include "client/client.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {

// Fetches all registered clients, page by page, and returns them sorted by name. `with_suspended` includes the
// suspended permissions and the sponsors.
[[nodiscard]] Answer<std::vector<kvstore::ClientRecord>> known_clients(client::Client& client,
                                                                       bool with_suspended = false);

}  // namespace loyal::cli
