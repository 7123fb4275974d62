#include "cli/data/journal_text.h"

#include <fmt/format.h>

#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "cli/data/item_text.h"
#include "crypto/encrypted_value.h"

namespace loyal::cli {

namespace {

using EntryKind = kvstore::JournalEntry::Kind;

std::string journal_client_text(const std::string& name, const std::string& organization) {
    return shown_key(name) + (organization.empty() ? "" : " (" + shown_key(organization) + ")");
}

std::string journal_action_text(const kvstore::JournalEntry& entry) {
    switch (entry.kind) {
        case EntryKind::put: return "written";
        case EntryKind::deletion: return "deleted";
        case EntryKind::erasure:
            return is_partial_erasure(entry) ? fmt::format("erased up to entry {}", entry.erased_through) : "erased";
        case EntryKind::rule: break;
    }
    if (entry.rules == 0) {
        return "rule removed";
    }
    return "rule set to " + kvstore::rule_names(entry.rules) +
           (entry.parties.empty() ? "" : fmt::format(" ({} of {})", entry.approvals, party_names_text(entry.parties)));
}

}  // namespace

Failure failure_of_journal(const proof::JournalFailure& failure) {
    switch (failure.kind) {
        case proof::JournalFailure::Kind::diverged:
            return {Exit::integrity, "journal_diverged",
                    failure.cause.why +
                        ". A restore or rollback has lost or changed entries. Keep your copy as evidence, and read "
                        "the journal from the start to find the first hash that differs"};
        case proof::JournalFailure::Kind::inconsistent:
            return {Exit::integrity, "journal_inconsistent",
                    "the journal is inconsistent: " + failure.cause.why +
                        ". The data was changed without being journaled; if the cluster was restored, have its "
                        "members run `loyal cluster check-restore`"};
        case proof::JournalFailure::Kind::read: break;
    }
    return failure_of_read(failure.cause);
}

bool is_partial_erasure(const kvstore::JournalEntry& entry) {
    return entry.kind == EntryKind::erasure && entry.erased_through != entry.number;
}

void ErasureCount::add(const kvstore::JournalEntry& entry) {
    if (entry.kind == EntryKind::erasure) {
        ++(is_partial_erasure(entry) ? partial_ : complete_);
    }
}

std::string ErasureCount::text() const {
    return pluralize(complete_, "erasure") + (partial_ == 0 ? "" : ", " + pluralize(partial_, "partial erasure"));
}

std::string journal_entry_text(const kvstore::JournalEntry& entry) {
    std::string text = fmt::format("{} by {}{} at {}, revision {}", journal_action_text(entry),
                                   entry.approvers.empty() ? "" : "the last approver ",
                                   journal_client_text(entry.author, entry.organization), rfc3339(entry.time.wall_ms()),
                                   entry.revision.value);
    if (entry.kind == EntryKind::put) {
        text += "; rules at that time: " + (entry.rules == 0 ? "none" : kvstore::rule_names(entry.rules));
    }
    if (!entry.proposer.empty()) {
        text += "; proposed by " + journal_client_text(entry.proposer, entry.proposer_organization);
    }
    return text + (entry.approvers.empty() ? "; no approvals" : "; approved by " + party_names_text(entry.approvers));
}

std::string journal_extent_text(const proof::ProvenJournal& journal) {
    const kvstore::JournalEntry& first = journal.changes.front().entry;
    ErasureCount erasures;
    for (const proof::JournalChange& change : journal.changes) {
        erasures.add(change.entry);
    }
    const char* extent = journal.from_start && journal.to_end ? "complete since the journal began"
                         : journal.to_end                     ? "up to the newest, but earlier ones are not proven"
                         : journal.from_start                 ? "incomplete: later ones may exist"
                                                              : "incomplete: earlier and later ones may exist";
    const std::size_t count = journal.changes.size();
    return fmt::format("{} of {}, with {} ({})",
                       journal.key  ? pluralize(count, "change")
                       : count == 1 ? fmt::format("entry {}", first.number)
                                    : fmt::format("entries {} to {}", first.number, first.number + (count - 1)),
                       shown_key(text_of(journal.key ? *journal.key : first.prefix)), erasures.text(), extent);
}

bool decrypt_change(const Globals& globals, const crypto::Keyring& keyring, proof::JournalChange& change) {
    return globals.raw_values || !change.value ||
           crypto::decrypt_value(keyring, change.entry.key, *change.value).has_value();
}

}  // namespace loyal::cli
