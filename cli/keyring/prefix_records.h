// Reads and changes the cluster's record of encrypted prefixes (docs/develop/encryption.md#recorded-prefixes).
#pragma once

#include <vector>

#include "cli/command.h"

namespace loyal::cli {

// Returns once a quorum announces the prefixes, so that no client sends plaintext there afterwards. A prefix that is
// already covered needs no permission.
[[nodiscard]] Answer<void> record_prefixes(const Globals& globals, const std::vector<Bytes>& prefixes);
[[nodiscard]] Answer<void> unrecord_prefix(const Globals& globals, const Bytes& prefix);
[[nodiscard]] Answer<Exit> print_recorded_prefixes(const Globals& globals, TextForm form);

}  // namespace loyal::cli
