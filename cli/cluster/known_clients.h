// The clients in the replicated state, as an operator may ask for them.
#pragma once

#include <vector>

#include "cli/terminal/failure.h"
#include "client/client.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {

// By name.
[[nodiscard]] Answer<std::vector<kvstore::ClientRecord>> known_clients(client::Client& client);

}  // namespace loyal::cli
