// Reads the position at which `loyal journal` starts, from an argument, a file or a proof.
#pragma once

#include <string>

#include "cli/terminal/failure.h"
#include "client/proof/saved_position.h"

namespace loyal::cli {

using proof::SavedPosition;

// Parses the text of a position, or reads a file that holds such a text or a proof of the journal's entries.
[[nodiscard]] Answer<SavedPosition> position_argument(const std::string& argument, const Bytes& prefix,
                                                      const config::Cluster& cluster);
// Reads a file that holds the text of a position. Returns the position before the first entry if it does not exist.
[[nodiscard]] Answer<SavedPosition> read_position_file(const std::string& file, const Bytes& prefix);
// Verifies a proof, and returns the newest entry of the journal in it.
[[nodiscard]] Answer<proof::JournalPosition> newest_proven_entry(const proof::Proof& proof, const Bytes& prefix,
                                                                 const config::Cluster& cluster);

}  // namespace loyal::cli
