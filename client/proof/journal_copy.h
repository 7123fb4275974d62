// Checks the lines that `loyal journal` printed against the entries in a proof (docs/develop/journal.md). It needs no
// replica, because each line holds all fields of its entry, and the last entry's hash covers the earlier ones.
#pragma once

#include <string>

#include "base/result.h"
#include "client/proof/proven_journal.h"
#include "crypto/keyring.h"

namespace loyal::proof {

struct CheckedCopy {
    std::uint64_t first = 0, last = 0;  // The numbers of the entries.
    std::uint64_t values = 0;           // The puts whose values match their entries.
    std::uint64_t undecrypted = 0;      // Those among them that the copy holds only as "stored_value".
    std::uint64_t erased = 0;           // The puts whose values a later entry has erased.
    std::uint64_t omitted = 0;          // The puts in a copy that has no values at all.
};

// Reads `file`, or standard input for "-". Succeeds only if it has every entry from the number `from` to the last one
// of `journal`. Fails with Errc::corrupted if a line was altered, and with Errc::not_found if the copy is incomplete.
[[nodiscard]] Result<CheckedCopy> check_journal_copy(const std::string& file, const ProvenJournal& journal,
                                                     std::uint64_t from, const crypto::Keyring& keyring);

}  // namespace loyal::proof
