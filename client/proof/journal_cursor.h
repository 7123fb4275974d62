// Helpers that the readers of a journal share. They are not part of the library's API.
#pragma once

#include "base/text/numbers.h"
#include "client/proof/journal_reader.h"
#include "client/recipes/range_pages.h"

namespace loyal::proof::detail {

inline std::unexpected<JournalFailure> journal_failure(JournalFailure::Kind kind, std::string why) {
    return std::unexpected(JournalFailure{kind, {.why = std::move(why), .integrity = true}});
}

inline std::unexpected<JournalFailure> inconsistent(std::string why) {
    return journal_failure(JournalFailure::Kind::inconsistent, std::move(why));
}

inline JournalFailure inconsistency_of(const Error& error) {
    return inconsistent(error.message).error();
}

inline JournalAnswer<kvstore::RangeResult> page_of(client::ReadResult result) {
    if (client::Answer<void> answer = client::answer_to(result); !answer) {
        return std::unexpected(JournalFailure{JournalFailure::Kind::read, std::move(answer.error())});
    }
    return std::move(result.range);
}

inline kvstore::Range keys_below(const Bytes& prefix, JournalValues values = JournalValues::included) {
    return {.begin = prefix, .end = kvstore::end_of_prefix(prefix), .keys_only = values == JournalValues::omitted};
}

// Only a history read returns the seal.
inline kvstore::Range sealed_version_of(Bytes key, bool keys_only) {
    return {
        .begin = std::move(key), .limit = 1, .keys_only = keys_only, .history = true, .authors = true, .seals = true};
}

// Reads the current version of a key, unless a client wrote it.
inline JournalAnswer<std::optional<kvstore::Item>> read_system_key(client::Client& client, Bytes key, bool keys_only) {
    kvstore::RangeResult page =
        TRY(page_of(client.read_sync(sealed_version_of(std::move(key), keys_only), {.raw_values = true})));
    if (page.items.empty() || page.items.front().version == 0 || !page.items.front().seal.has(kvstore::seal_system)) {
        return std::nullopt;
    }
    return std::move(page.items.front());
}

struct CopyName {
    Bytes key;
    std::uint64_t number = 0;
};
// Parses a key below kvstore::kept_prefix. Returns nullopt unless it is the key of a copy.
inline std::optional<CopyName> copy_name_of(const Bytes& stored) {
    const std::string_view text = text_of(stored).substr(kvstore::kept_prefix.size());
    const std::size_t separator = text.find('\0');
    if (separator == std::string_view::npos) {
        return std::nullopt;
    }
    CopyName name{bytes_of(text.substr(0, separator)),
                  parse_number<std::uint64_t>(text.substr(separator + 1)).value_or(0)};
    return stored == kvstore::journal_copy_key(name.key, name.number) ? std::optional(std::move(name)) : std::nullopt;
}

// Iterates over a range, and reads each page from the state that is current then.
//
// It skips the keys that last changed before the revision `oldest`. A range read returns no seals, but clients cannot
// write among a journal's records once it has started, so their imitations are exactly the older keys.
class JournalCursor {
 public:
    // `range.limit` applies to the first page only.
    JournalCursor(client::Client& client, kvstore::Range range, kvstore::Revision oldest = {})
        : client_(client), range_(std::move(range)), oldest_(oldest) {}

    // Returns the next item, or null at the end. The item is valid until pop() or seek().
    [[nodiscard]] JournalAnswer<const kvstore::Item*> peek() {
        while (next_ == page_.items.size() && page_.more) {
            page_ = TRY(page_of(client_.read_sync(range_, {.raw_values = true})));
            next_ = 0;
            range_.limit = 0;
            page_.more = page_.more && !page_.items.empty();
            if (page_.more) {
                client::continue_behind(range_, page_.items.back().key);
            }
            std::erase_if(page_.items, [this](const kvstore::Item& item) { return item.revision < oldest_; });
        }
        return next_ < page_.items.size() ? &page_.items[next_] : nullptr;
    }
    void pop() { ++next_; }
    // Discards the page of an ascending cursor, and continues at `key`.
    void seek(Bytes key) {
        range_.begin = std::move(key);
        page_ = {{}, true};
        next_ = 0;
    }

 private:
    client::Client& client_;
    kvstore::Range range_;
    kvstore::Revision oldest_;
    kvstore::RangeResult page_{{}, true};
    std::size_t next_ = 0;
};

}  // namespace loyal::proof::detail
