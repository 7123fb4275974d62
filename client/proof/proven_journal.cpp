#include "client/proof/proven_journal.h"

#include <algorithm>
#include <span>

#include "base/safe_text.h"
#include "kvstore/store/store.h"

namespace loyal::proof {

namespace {

bool is_copy_key(ByteView key) {
    return text_of(key).starts_with(kvstore::kept_prefix);
}

Result<JournalChange> decode_change(const kvstore::Item& item) {
    if (!is_copy_key(item.key)) {
        kvstore::JournalEntry entry = TRY(kvstore::decode_journal_entry(item.value));
        return JournalChange{std::move(entry), kvstore::journal_entry_hash(item.value)};
    }
    kvstore::JournalCopy copy = TRY(kvstore::decode_journal_copy(item.value));
    JournalChange change{std::move(copy.entry), kvstore::journal_entry_hash(copy.encoded_entry)};
    if (copy.kept) {
        change.value.emplace(copy.kept->value.begin(), copy.kept->value.end());
        change.salt = copy.kept->salt;
    }
    change.is_erased = !copy.kept && change.entry.kind == kvstore::JournalEntry::Kind::put;
    return change;
}

Result<void> check_proven_chain(const std::vector<JournalChange>& changes, ByteView begin) {
    const kvstore::JournalEntry& first = changes.front().entry;
    const auto broken_at = [&first](std::uint64_t number) {
        return fail(Errc::unauthentic, "in the journal of " + shown_key(text_of(first.prefix)) + ", entry " +
                                           std::to_string(number) + " is missing or was altered");
    };
    if (first.number > 1 && !kvstore::key_less(kvstore::journal_entry_key(first.prefix, first.number - 1), begin)) {
        return broken_at(first.number - 1);
    }
    for (std::size_t i = 1; i < changes.size(); ++i) {
        const kvstore::JournalEntry& entry = changes[i].entry;
        if (entry.number != changes[i - 1].entry.number + 1 || entry.previous != changes[i - 1].hash) {
            return broken_at(entry.number - 1);
        }
    }
    return {};
}

// Determines how much of the journal the proof covers, and checks that part.
Result<void> check_section(ProvenJournal& journal, const ProvenRecord& record) {
    const kvstore::JournalEntry& first = journal.changes.front().entry;
    const Bytes span =
        journal.key ? kvstore::journal_copies_prefix(*journal.key) : kvstore::journal_entries_prefix(first.prefix);
    journal.to_end = record.range &&
                     (record.range->end.empty() || !kvstore::key_less(record.range->end, kvstore::end_of_prefix(span)));
    if (!journal.key) {
        journal.from_start = first.number == 1;
        return check_proven_chain(journal.changes, record.key);
    }
    journal.from_start = record.range && !kvstore::key_less(span, record.key);
    if (!journal.from_start || !journal.to_end) {
        return {};
    }
    KeyHistoryCheck history;
    for (const JournalChange& change : journal.changes) {
        history.add(change);
    }
    return history.result(*journal.key);
}

}  // namespace

Result<JournalChange> decode_journal_record(const kvstore::Item& item) {
    const auto invalid = [&item](const std::string& why) {
        return fail(Errc::unauthentic, "the journal's record " + quoted_key(text_of(item.key)) + " is invalid: " + why);
    };
    auto change = decode_change(item);
    if (!change) {
        return invalid(change.error().message);
    }
    const kvstore::JournalEntry& entry = change->entry;
    if (item.key != (is_copy_key(item.key) ? kvstore::journal_copy_key(entry.key, entry.number)
                                           : kvstore::journal_entry_key(entry.prefix, entry.number))) {
        return invalid("it belongs under another key");
    }
    return change;
}

bool is_journal_record(const kvstore::Item& item) {
    return item.seal.has(kvstore::seal_system) && kvstore::is_journal_key(item.key);
}

void KeyHistoryCheck::add(const JournalChange& copy) {
    const kvstore::JournalEntry& entry = copy.entry;
    if (entry.kind != kvstore::JournalEntry::Kind::put) {
        version_ = 0;
        erased_through_ = std::max(erased_through_, entry.erased_through);
        return;
    }
    if (entry.version != ++version_ && first_gap_ == 0) {
        first_gap_ = entry.number;
    }
    if (copy.is_erased) {
        last_erased_ = entry.number;
    } else if (!first_kept_) {
        first_kept_ = entry.number;
    }
}

Result<void> KeyHistoryCheck::result(ByteView key) const {
    const auto invalid = [key](std::uint64_t number, const char* why) {
        return fail(Errc::unauthentic,
                    "in the history of " + shown_key(text_of(key)) + ", entry " + std::to_string(number) + why);
    };
    if (first_gap_ != 0) {
        return invalid(first_gap_, " does not follow the preceding version");
    }
    if (last_erased_ > erased_through_) {
        return invalid(last_erased_, " has lost its value without an erasure");
    }
    if (first_kept_ && *first_kept_ <= erased_through_) {
        return invalid(*first_kept_, " has a value despite its erasure");
    }
    return {};
}

Result<std::vector<ProvenJournal>> journals_in(const ProvenRecord& record) {
    std::span<const kvstore::Item> items;
    if (record.range) {
        items = record.range->items;
    } else if (record.item) {
        items = {&*record.item, 1};
    }
    std::vector<ProvenJournal> journals;
    for (const kvstore::Item& item : items) {
        if (!is_journal_record(item)) {
            continue;
        }
        JournalChange change = TRY(decode_journal_record(item));
        std::optional<Bytes> key = is_copy_key(item.key) ? std::optional(change.entry.key) : std::nullopt;
        if (journals.empty() || journals.back().key != key ||
            (!key && journals.back().changes.back().entry.prefix != change.entry.prefix)) {
            journals.emplace_back().key = std::move(key);
        }
        journals.back().changes.push_back(std::move(change));
    }
    for (ProvenJournal& journal : journals) {
        TRY(check_section(journal, record));
    }
    return journals;
}

}  // namespace loyal::proof
