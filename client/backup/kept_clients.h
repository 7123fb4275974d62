// The clients of a cluster become those of a new one, with the keys and rights that they have at its end: who was
// removed stays so, and who could approve a change of members still can, and nobody else. Pure.
#pragma once

#include <vector>

#include "config/founders.h"
#include "kvstore/operation/rights.h"

namespace loyal::backup {

// cluster.toml knows rights to all keys only, and makes an approver of each admin. So clients are added to `founders`
// as far as it can say them, and what it cannot is returned, for the state. Approvers that `founders` has already take
// the place of those of `roster`, and of clients with their names or keys. `made`: further clients, whose keys are new.
// Errc::invalid_argument: the name of one is taken.
[[nodiscard]] Result<std::vector<kvstore::ClientRecord>> keep_clients(const kvstore::ClientDirectory& clients,
                                                                      const consensus::Roster& roster,
                                                                      const std::vector<config::ClientRequest>& made,
                                                                      config::Founders& founders);

}  // namespace loyal::backup
