// Compares a journal with the state, in three scans. The copies and the current keys have the same order, so they are
// merged. The entries have another order. They are compared with the copies as sets, by the XOR of their hashes under a
// random key, which the author of the state cannot know.
#include <algorithm>

#include "base/safe_text.h"
#include "client/proof/journal_cursor.h"
#include "crypto/random.h"

namespace loyal::proof {

class JournalReader::Comparison {
 public:
    explicit Comparison(const JournalReader& reader)
        : reader_(reader),
          has_values_(reader.values_ == JournalValues::included),
          copies_(*reader.client_,
                  detail::keys_below(bytes_of(std::string(kvstore::kept_prefix).append(text_of(reader.prefix_))),
                                     reader.values_)),
          current_(*reader.client_, detail::keys_below(reader.prefix_, reader.values_)) {
        crypto::fill_random(secret_.bytes);
    }

    [[nodiscard]] JournalAnswer<void> run() {
        TRY(read_new_entries());
        start_ = chain_;
        for (bool more = true; more;) {
            more = TRY(compare_next_key());
        }
        // Of the changes that were made meanwhile, only those count whose copies the scan has met.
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
        if (const auto lost = std::find(lacks_copy_.begin(), lacks_copy_.end(), true); lost != lacks_copy_.end()) {
            return detail::inconsistent("the copy of entry " + std::to_string(lost - lacks_copy_.begin()) +
                                        " is missing");
        }
        if (!difference_.is_zero()) {
            return detail::inconsistent("at least one entry differs from its copy");
        }
        return {};
    }

 private:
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
            // Proofs go by the seal, so a forged copy must not pass for a client's imitation here.
            const auto sealed = TRY(detail::read_system_key(*reader_.client_, item->key, true));
            if (sealed && sealed->revision == item->revision) {
                return detail::inconsistent("the copy " + quoted_key(text_of(item->key)) + " is older than entry 1");
            }
            copies_.pop();
            item = TRY(copies_.peek());
        }
        auto name = item != nullptr ? detail::copy_name_of(item->key) : std::nullopt;
        if (item != nullptr && !name) {
            return detail::inconsistent("the copy " + quoted_key(text_of(item->key)) + " has a malformed name");
        }
        return name;
    }

    // Consumes the next copies of `key`, and leaves the newest in `last`. Without values, it sets only the number and
    // the revision there.
    [[nodiscard]] JournalAnswer<void> take_copies(const Bytes& key, JournalChange& last, KeyHistoryCheck& history) {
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
                last = TRY(decode_journal_record(*item).map_error(detail::inconsistency_of));
                history.add(last);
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
        JournalChange last;
        KeyHistoryCheck history;
        TRY(take_copies(key, last, history));
        const Result<void> agreed = history.result(key).and_then([&] { return check_current(key, item, last); });
        if (!agreed && last.entry.number <= start_.number && kvstore::fits_journal(key)) {
            // The key may have changed after the page of copies was read.
            copies_.seek(kvstore::journal_copy_key(key, start_.number + 1));
            TRY(take_copies(key, last, history));
        }
        if (!agreed && last.entry.number <= start_.number) {
            return detail::inconsistent(agreed.error().message);
        }
        if (item != nullptr) {
            current_.pop();
        }
        return true;
    }

    const JournalReader& reader_;
    bool has_values_;
    detail::JournalCursor copies_, current_;
    JournalPosition start_;                                // The newest entry when the comparison began.
    JournalPosition chain_;                                // The newest entry that has been verified.
    std::vector<bool> is_put_{false}, lacks_copy_{false};  // By the entry's number.
    crypto::Digest secret_, difference_;
};

JournalAnswer<void> JournalReader::compare_with_state() const {
    return Comparison(*this).run();
}

}  // namespace loyal::proof
