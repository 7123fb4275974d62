// Reads the list of registered clients from the replicated state. This requires admin permission on all keys.
#pragma once

#include <string>
#include <vector>

#include "cli/terminal/failure.h"
#include "client/client.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {

// Fetches all registered clients, page by page, and returns them sorted by name. `with_suspended` includes the
// suspended permissions, and fails before cluster feature version 7.
[[nodiscard]] Answer<std::vector<kvstore::ClientRecord>> known_clients(client::Client& client,
                                                                       bool with_suspended = false);

// Call this after a query that needs cluster feature version 7 has failed. Warns that the output lacks `what`, unless
// the cluster has an older version, in which there is nothing of that kind to show.
void warn_of_omission(client::Client& client, const std::string& what);

}  // namespace loyal::cli
