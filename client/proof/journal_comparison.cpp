// A journal (docs/develop/journal.md) is a hash-chained list of the changes below a key prefix. Its entries are
// numbered from 1. Each entry, except for a rule change, also has a copy: a record that is stored by key and entry
// number. A "seal" here is a record's kvstore::Seal (flags, organization, client and approvers), not a checksum.
//
// Compares a journal with the state, in three scans. The copies and the current keys have the same order, so they are
// merged. The entries have another order. They are compared with the copies as sets, by the XOR of their hashes under a
// random key, which the author of the state cannot know.
#include <algorithm>
#include <deque>

#include "base/safe_text.h"
#include "client/proof/journal_cursor.h"
#include "crypto/random.h"
#include "kvstore/store/store.h"

namespace loyal::proof {

class JournalReader::Comparison {
 public:
    explicit Comparison(const JournalReader& reader)
        : reader_(reader),
          has_values_(reader.values_ == JournalValues::included),
          compares_seals_(has_values_ && !reader.client_->cluster().genesis_cluster.is_zero()),
          copies_(*reader.client_,
                  detail::keys_below(bytes_of(std::string(kvstore::kept_prefix).append(text_of(reader.prefix_))),
                                     reader.values_)),
          current_(*reader.client_, detail::keys_below(reader.prefix_, reader.values_)) {
        crypto::fill_random(secret_.bytes);
    }

    [[nodiscard]] JournalAnswer<void> run() {
        TRY(read_new_entries());
        start_ = chain_;
        TRY(check_not_backdated(kvstore::journal_entry_key(reader_.prefix_, start_.number + 1)));
        for (bool more = true; more;) {
            more = TRY(compare_next_key());
        }
        TRY(await_seals(0));
        // An entry that was added during the comparison counts only if the scan has seen its copy.
        for (JournalPosition position = start_; position.number < chain_.number;) {
            const std::vector<JournalChange> changes = TRY(reader_.entries_after(position, chain_.number));
            for (const JournalChange& change : changes) {
                position = {change.entry.number, change.hash};
                if (lacks_copy_[position.number]) {
                    lacks_copy_[position.number] = false;
                    toggle(change);
                }
            }
        }
        if (const auto lost = std::ranges::find(lacks_copy_, true); lost != lacks_copy_.end()) {
            return detail::inconsistent("the copy of entry " + std::to_string(lost - lacks_copy_.begin()) +
                                        " is missing");
        }
        if (!difference_.is_zero()) {
            return detail::inconsistent("at least one entry differs from its copy");
        }
        return {};
    }

 private:
    static constexpr std::size_t seal_reads_max = 128;

    struct KeyCopies {
        JournalChange last;       // Without values, it has only the number and the revision.
        KeyHistoryCheck history;  // Cross-checks the key's copies up to entry `start_`, if values are read.
        bool was_erased_meanwhile = false;
    };

    // Fails if a sealed record is older than entry 1. The scan would skip such a forged record as a key that a client
    // wrote before the journal started, but proofs would accept it because of its seal.
    [[nodiscard]] JournalAnswer<void> check_not_backdated(const Bytes& key) const {
        const auto sealed = TRY(detail::read_system_key(*reader_.client_, key, true));
        if (sealed && sealed->revision < reader_.started_) {
            return detail::inconsistent("the record " + quoted_key(text_of(key)) + " is older than entry 1");
        }
        return {};
    }

    // Compares the authors and seals of current keys with their entries, until `left` reads are pending.
    [[nodiscard]] JournalAnswer<void> await_seals(std::size_t left) {
        constexpr std::uint8_t rule_flags =
            kvstore::seal_write_once | kvstore::seal_creator_only | kvstore::seal_approved;
        for (; seals_.size() > left; seals_.pop_front()) {
            const kvstore::JournalEntry& entry = seals_.front().first;
            const kvstore::RangeResult page = TRY(detail::page_of(seals_.front().second.get()));
            for (const kvstore::Item& item : page.items) {
                if (item.revision == entry.revision &&
                    (item.author != entry.author || item.seal.organization != entry.organization ||
                     item.seal.approvers != entry.approvers || (item.seal.flags & rule_flags) != entry.rules)) {
                    return detail::inconsistent("the author, rules or approvers of " + shown_key(text_of(item.key)) +
                                                " differ from entry " + std::to_string(entry.number));
                }
            }
        }
        return {};
    }

    // XORs the member's hash into `difference_`. An entry and its copy toggle the same member, so they cancel out.
    void toggle(ByteView member) {
        const crypto::Digest hash = crypto::Hasher("journal-set").update(secret_.view()).update(member).finish();
        std::ranges::transform(difference_.bytes, hash.bytes, difference_.bytes.begin(), std::bit_xor<std::uint8_t>());
    }
    void toggle(const JournalChange& change) {
        if (has_values_) {
            toggle(change.hash.view());
        } else {
            toggle(kvstore::journal_copy_key(change.entry.key, change.entry.number));
        }
    }

    [[nodiscard]] JournalAnswer<void> read_new_entries() {
        const JournalPosition newest = TRY(reader_.head());
        while (chain_.number < newest.number) {
            const std::vector<JournalChange> changes = TRY(reader_.entries_after(chain_, newest.number));
            for (const JournalChange& change : changes) {
                chain_ = {change.entry.number, change.hash};
                is_put_.push_back(change.entry.kind == kvstore::JournalEntry::Kind::put);
                lacks_copy_.push_back(change.entry.kind != kvstore::JournalEntry::Kind::rule);
                if (lacks_copy_.back()) {
                    toggle(change);
                }
            }
        }
        return {};
    }

    [[nodiscard]] JournalAnswer<std::optional<detail::CopyName>> next_copy_name() {
        const kvstore::Item* item = TRY(copies_.peek());
        while (item != nullptr && item->revision < reader_.started_) {
            TRY(check_not_backdated(item->key));
            copies_.pop();
            item = TRY(copies_.peek());
        }
        auto name = item != nullptr ? detail::copy_name_of(item->key) : std::nullopt;
        if (item != nullptr && !name) {
            return detail::inconsistent("the copy " + quoted_key(text_of(item->key)) + " has a malformed name");
        }
        return name;
    }

    // Consumes the next copies of `key`.
    [[nodiscard]] JournalAnswer<void> take_copies(const Bytes& key, KeyCopies& taken) {
        JournalChange& last = taken.last;
        for (;; copies_.pop()) {
            const auto name = TRY(next_copy_name());
            if (!name || name->key != key) {
                return {};
            }
            if (name->number > chain_.number) {
                TRY(read_new_entries());
            }
            if (name->number > chain_.number || !lacks_copy_[name->number]) {
                return detail::inconsistent("the copy " + std::to_string(name->number) + " of " +
                                            shown_key(text_of(key)) + " has no entry of its own");
            }
            lacks_copy_[name->number] = false;
            const kvstore::Item* item = TRY(copies_.peek());
            if (has_values_) {
                last = TRY(decode_journal_record(*item).transform_error(detail::inconsistency_of));
                if (name->number <= start_.number) {
                    taken.history.add(last);
                } else if (last.entry.kind == kvstore::JournalEntry::Kind::erasure) {
                    taken.was_erased_meanwhile = true;
                }
                toggle(last);
            } else {
                last.entry.number = name->number;
                last.entry.revision = item->revision;
                toggle(item->key);
            }
        }
    }

    [[nodiscard]] Result<void> check_current(ByteView key, const kvstore::Item* item, const JournalChange& last) const {
        const kvstore::JournalEntry& entry = last.entry;
        const auto differs = [&](const char* how) {
            return fail(Errc::unauthentic, "the key " + shown_key(text_of(key)) + how +
                                               (entry.number == 0 ? "" : " entry " + std::to_string(entry.number)));
        };
        if (item == nullptr) {
            return is_put_[entry.number] ? differs(" is absent, but was written by") : Result<void>();
        }
        if (!is_put_[entry.number]) {
            return differs(entry.number == 0 ? " exists, but has no history" : " exists, but was removed by");
        }
        const bool is_same = item->revision == entry.revision && item->lease.value == 0 &&
                             (!has_values_ || (item->value == last.value && item->version == entry.version &&
                                               item->timestamp == entry.time));
        return is_same ? Result<void>() : differs(" differs from its last change,");
    }

    // Returns false after the last key.
    [[nodiscard]] JournalAnswer<bool> compare_next_key() {
        const kvstore::Item* item = TRY(current_.peek());
        const auto name = TRY(next_copy_name());
        if (name && item != nullptr && kvstore::key_less(name->key, item->key)) {
            item = nullptr;
        }
        if (!name && item == nullptr) {
            return false;
        }
        const Bytes& key = item != nullptr ? item->key : name->key;
        KeyCopies taken;
        const auto check = [&]() -> Result<void> {
            TRY(taken.was_erased_meanwhile ? Result<void>() : taken.history.result(key));
            return taken.last.entry.number > start_.number ? Result<void>() : check_current(key, item, taken.last);
        };
        TRY(take_copies(key, taken));
        if (!check() && kvstore::fits_journal(key)) {
            // The key may have changed after the page of copies was read.
            copies_.seek(kvstore::journal_copy_key(key, std::max(start_.number, taken.last.entry.number) + 1));
            TRY(take_copies(key, taken));
        }
        TRY(check().transform_error(detail::inconsistency_of));
        if (item == nullptr) {
            return true;
        }
        if (compares_seals_ && taken.last.value) {
            seals_.emplace_back(std::move(taken.last.entry),
                                reader_.client_->read(detail::sealed_version_of(key, true)));
            TRY(await_seals(seals_.size() < seal_reads_max ? seal_reads_max : seal_reads_max / 2));
        }
        current_.pop();
        return true;
    }

    const JournalReader& reader_;
    bool has_values_;
    // Comparing seals takes a read per key, so it is done only in clusters that were restored from another cluster's
    // data, which are those with a nonzero `genesis_cluster`.
    bool compares_seals_;
    std::deque<std::pair<kvstore::JournalEntry, std::future<client::ReadResult>>> seals_;
    detail::JournalCursor copies_, current_;
    JournalPosition start_;  // The newest entry when the comparison began.
    JournalPosition chain_;  // The newest entry that has been verified.
    // Indexed by entry number. There is no entry 0: that element is a placeholder, read for a key that has no copies.
    std::vector<bool> is_put_{false}, lacks_copy_{false};
    crypto::Digest secret_, difference_;
};

JournalAnswer<void> JournalReader::compare_with_state() const {
    return Comparison(*this).run();
}

}  // namespace loyal::proof
