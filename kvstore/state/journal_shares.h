// JournalShares limits how much each party adds to a journal (protocol rule G25). A journal counts from the first time
// that its rule sets a share. The counts are upkeep records, which are also kept in memory. It is deterministic, and
// has no effect before feature version 9.
#pragma once

#include <map>
#include <span>

#include "kvstore/journal/journal.h"
#include "kvstore/operation/prefix_rules.h"
#include "kvstore/state/storage_ledger.h"
#include "kvstore/state/stored_records.h"

namespace loyal::kvstore {

class StateWriter;

// An organization, or a client that has none.
class JournalParty {
 public:
    JournalParty(const std::string& client, const std::string& organization)
        : name_(organization.empty() ? "c" + client : "o" + organization) {}
    // Returns the party that pays for an entry: its proposer if it has one, and otherwise its author.
    [[nodiscard]] static JournalParty of(const JournalEntry& entry) {
        return entry.proposer.empty() ? JournalParty(entry.author, entry.organization)
                                      : JournalParty(entry.proposer, entry.proposer_organization);
    }
    // Returns the name of the record that counts the party's use of this journal.
    [[nodiscard]] Bytes use_of(const Bytes& prefix) const { return bytes_of(string_of(prefix) + '\0' + name_); }

 private:
    std::string name_;
};

class JournalShares {
 public:
    [[nodiscard]] static Result<JournalShares> load(StoredRecords& stored);

    [[nodiscard]] bool empty() const { return shares_.empty(); }
    // Returns a violation if the writes together would exceed the party's share of a journal.
    [[nodiscard]] std::optional<RuleViolation> violation_by(std::span<const Growth> writes, const JournalList& journals,
                                                            const JournalParty& party) const;
    [[nodiscard]] ShareReport report(const JournalParty& party) const;

    // `rule` is the entry of the rule that sets the share. A share of 0 bytes is unlimited.
    void set(StateWriter& writer, const JournalEntry& rule, std::uint64_t bytes);
    // These two charge for a put's entry and copy, and refund the value of a copy that is erased.
    void add_copy(StateWriter& writer, const JournalEntry& put, std::size_t value_bytes);
    void strip_copy(StateWriter& writer, const JournalEntry& put, std::size_t value_bytes);

 private:
    struct Share {
        std::uint64_t bytes = 0;
        std::uint64_t since = 0;  // The entries after this number count.
    };

    [[nodiscard]] std::uint64_t used(const Bytes& name) const;
    void change_use(StateWriter& writer, const JournalEntry& put, std::uint64_t added, std::uint64_t freed);

    std::map<Bytes, Share> shares_;
    std::map<Bytes, std::uint64_t> uses_;  // By JournalParty::use_of().
};

}  // namespace loyal::kvstore
