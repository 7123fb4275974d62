// Tells the reader of a proof that its cluster was restored. A restore can lose writes, so afterwards even a write-once
// key can get a second value.
#pragma once

#include <string>

#include "cli/terminal/output.h"
#include "client/proof/verify_proof.h"

namespace loyal::cli {

class RestoreNote {
 public:
    // `record` is null for a receipt, which does not show when the restore happened.
    RestoreNote(const config::Cluster& cluster, const proof::ProvenRecord* record);

    // These two describe the last restore. They return null and an empty string if there was none.
    [[nodiscard]] Json json() const;
    [[nodiscard]] std::string text() const;
    // Adds "before_restore" to a JSON object that has a "revision", if the revision of the restore is known.
    void mark(Json& version) const;
    // Returns words such as "; older than the restore", or an empty string if that is unknown.
    [[nodiscard]] std::string age_text(kvstore::Revision revision) const;

 private:
    [[nodiscard]] bool has_revisions() const { return restored_.first.value != 0; }

    crypto::Digest origin_;
    kvstore::RestoredFrom restored_;
};

}  // namespace loyal::cli
