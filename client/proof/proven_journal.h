// Interprets the journal records in a verified state proof (docs/develop/journal.md). The functions are pure.
#pragma once

#include <optional>
#include <vector>

#include "client/proof/verify_proof.h"
#include "kvstore/journal/journal.h"

namespace loyal::proof {

struct JournalChange {
    kvstore::JournalEntry entry;
    crypto::Digest hash;  // The entry's hash, which covers all earlier entries.
    // The stored value of a put, which may be encrypted. It is absent if it is erased, or if only the entry was read.
    std::optional<Bytes> value = {};
    bool is_erased = false;    // True if the put's copy was read, and has no value.
    crypto::Digest salt = {};  // With `value`, it gives the entry's commitment.
};
// Decodes an entry or a copy. Fails with Errc::unauthentic if it is malformed or stored under the wrong key.
[[nodiscard]] Result<JournalChange> decode_journal_record(const kvstore::Item& item);
// Returns true if a proven item is an entry or a copy, and not a client's imitation.
[[nodiscard]] bool is_journal_record(const kvstore::Item& item);

// Checks that the copies of one key agree on its versions and erasures.
class KeyHistoryCheck {
 public:
    void add(const JournalChange& copy);  // Takes all copies, oldest first.
    [[nodiscard]] Result<void> result(ByteView key) const;

 private:
    std::uint64_t version_ = 0, first_gap_ = 0, erased_through_ = 0, last_erased_ = 0;
    std::optional<std::uint64_t> first_kept_;
};

// Consecutive entries of one journal, or consecutive changes of one key.
struct ProvenJournal {
    std::optional<Bytes> key;            // Set for the history of a key.
    bool from_start = false;             // True if the proof shows that there is no earlier change.
    bool to_end = false;                 // True if it shows that its state has no later one.
    std::vector<JournalChange> changes;  // Oldest first, and never empty.
};
// Fails with Errc::unauthentic if the records contradict each other. Only a dishonest restore, or more than f faulty
// replicas, can cause that.
[[nodiscard]] Result<std::vector<ProvenJournal>> journals_in(const ProvenRecord& record);

}  // namespace loyal::proof
