// Lists what an approver or an organization leaves behind when a membership change removes it.
#pragma once

#include <string>
#include <vector>

#include "cli/members/approver.h"

namespace loyal::cli {

// Returns a line for the permissions of the approvers that `next` drops, and one each for the clients, the leases and
// the rules of every organization that it removes, as far as `client` may read them. `sponsor` is the organization that
// proposed the change. A failed read becomes a line too.
[[nodiscard]] std::vector<std::string> departure_lines(client::Client& client, const MembersSnapshot& snapshot,
                                                       const consensus::Configuration& next,
                                                       const std::string& sponsor);

}  // namespace loyal::cli
