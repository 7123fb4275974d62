// Lists what an organization leaves behind when a membership change removes it.
#pragma once

#include <string>
#include <vector>

#include "client/client.h"

namespace loyal::cli {

// Returns one line each for the clients, the leases and the rules of every organization that `next` removes, as far as
// `client` may read them. `sponsor` is the organization that proposed the change. A failed read becomes a line too.
[[nodiscard]] std::vector<std::string> departure_lines(client::Client& client, const consensus::Configuration& now,
                                                       const consensus::Configuration& next,
                                                       const std::string& sponsor);

}  // namespace loyal::cli
