// The position that a reader of a journal saves, in `loyal journal` and over HTTP. Its text is
// NUMBER-HASH-PREFIX-CLUSTER, where the last two parts are the first digits of the prefix's hash and of a cluster ID.
#pragma once

#include <string>

#include "client/proof/journal_reader.h"

namespace loyal::proof {

struct SavedPosition {
    JournalPosition entry = {};
    // The cluster_tag() of the cluster whose state was last compared with the journal.
    std::string compared = cluster_tag({});

    [[nodiscard]] static std::string cluster_tag(const crypto::Digest& id) { return to_hex(id.view().first(16)); }
    // Fails with Errc::invalid_argument if the text is malformed, and with Errc::not_found if it is of another prefix.
    [[nodiscard]] static Result<SavedPosition> parse(std::string_view text, ByteView prefix);
    [[nodiscard]] std::string text(ByteView prefix) const;
    // Returns true if the position was compared with a cluster that has another ID, as before a restore.
    [[nodiscard]] bool is_from_other_cluster(const crypto::Digest& id) const {
        return compared != cluster_tag({}) && compared != cluster_tag(id);
    }
};

}  // namespace loyal::proof
