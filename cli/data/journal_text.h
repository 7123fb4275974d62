// Output formatting for the changes in a journal, shared by `journal`, `history` and `verify`.
#pragma once

#include <string>

#include "cli/terminal/connection.h"
#include "client/proof/journal_reader.h"
#include "crypto/keyring.h"

namespace loyal::cli {

[[nodiscard]] Failure failure_of_journal(const proof::JournalFailure& failure);

// Returns true for an erasure that reached its work limit, and left some of the key's values in the journal.
[[nodiscard]] bool is_partial_erasure(const kvstore::JournalEntry& entry);

class ErasureCount {
 public:
    void add(const kvstore::JournalEntry& entry);  // Ignores other kinds of entry.
    // Returns text such as "0 erasures" or "1 erasure, 2 partial erasures".
    [[nodiscard]] std::string text() const;

 private:
    std::uint64_t complete_ = 0, partial_ = 0;
};

// Returns one line, such as "written by app (org-a) at TIME, revision 7; rules at that time: write-once".
[[nodiscard]] std::string journal_entry_text(const kvstore::JournalEntry& entry);
// Returns a line such as "entries 1 to 9 of shared/ (complete ...)", which says what the proof leaves out.
[[nodiscard]] std::string journal_extent_text(const proof::ProvenJournal& journal);

// Decrypts the value, unless --raw-values was given. Returns false, and leaves the value as it is, if that fails.
[[nodiscard]] bool decrypt_change(const Globals& globals, const crypto::Keyring& keyring, proof::JournalChange& change);

}  // namespace loyal::cli
