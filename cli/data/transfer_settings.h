// The settings that affect the result of an import or export. Its state file records them, so that --resume can refuse
// to continue with others.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "cli/terminal/connection.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

// Each setting is a phrase that messages can show, such as "--raw-values".
using TransferSettings = std::set<std::string>;

// Returns the settings among the global options: the client key, the keyring and --raw-values.
[[nodiscard]] Answer<TransferSettings> transfer_settings_of(const Globals& globals, const config::Cluster& cluster);
// Returns the field "settings" of a state file, or nullopt if it is missing or invalid.
[[nodiscard]] std::optional<TransferSettings> transfer_settings_in(const Json& document);
// Returns a clause that names a difference, such as "it was begun without --raw-values", or nullopt if there is none.
[[nodiscard]] std::optional<std::string> settings_difference(const TransferSettings& begun,
                                                             const TransferSettings& now);

}  // namespace loyal::cli
