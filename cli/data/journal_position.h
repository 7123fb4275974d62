// The saved position of `loyal journal`. Its text is NUMBER-HASH-PREFIX-CLUSTER, where the last two parts are the first
// digits of the prefix's hash and of a cluster ID.
#pragma once

#include <string>

#include "cli/terminal/failure.h"
#include "client/proof/journal_reader.h"

namespace loyal::cli {

struct SavedPosition {
    proof::JournalPosition entry = {};
    // The cluster_tag() of the cluster whose state was last compared with the journal.
    std::string compared = cluster_tag({});

    [[nodiscard]] static std::string cluster_tag(const crypto::Digest& id) { return to_hex(id.view().first(16)); }
    [[nodiscard]] std::string text(ByteView prefix) const;
};

// Parses the text of a position, or reads a file that holds such a text or a proof of the journal's entries.
[[nodiscard]] Answer<SavedPosition> position_argument(const std::string& argument, const Bytes& prefix,
                                                      const config::Cluster& cluster);
// Reads a file that holds the text of a position. Returns the position before the first entry if it does not exist.
[[nodiscard]] Answer<SavedPosition> read_position_file(const std::string& file, const Bytes& prefix);
// Verifies a proof, and returns the newest entry of the journal in it.
[[nodiscard]] Answer<proof::JournalPosition> newest_proven_entry(const proof::Proof& proof, const Bytes& prefix,
                                                                 const config::Cluster& cluster);

}  // namespace loyal::cli
