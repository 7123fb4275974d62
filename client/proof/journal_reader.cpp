#include "client/proof/journal_reader.h"

#include <algorithm>
#include <deque>
#include <map>

#include "client/proof/journal_cursor.h"

namespace loyal::proof {

namespace {

using namespace detail;

// The limits on the values that are requested ahead. An entry does not reveal the size of its value, so the bytes are
// estimated from the largest value of the page so far.
constexpr std::size_t values_ahead_max = 64, value_bytes_ahead = 4U << 20U;

std::string entry_name(std::uint64_t number) {
    return "entry " + std::to_string(number);
}

JournalAnswer<JournalChange> record_in(client::ReadResult result, const std::string& name) {
    const kvstore::RangeResult page = TRY(page_of(std::move(result)));
    if (page.items.empty()) {
        return inconsistent(name + " is missing");
    }
    return decode_journal_record(page.items.front()).transform_error(inconsistency_of);
}

JournalAnswer<JournalChange> read_entry(client::Client& client, ByteView prefix, std::uint64_t number) {
    return record_in(client.read_sync(kvstore::Range{kvstore::journal_entry_key(prefix, number)}, {.raw_values = true}),
                     entry_name(number));
}

// Removes the imitations (keys that clients wrote before the journal started) from a page of copies, for a client that
// may not read entry 1. Every imitation is older than every copy, so a bisection finds them, usually in one read.
// Returns false if the page has changed meanwhile.
JournalAnswer<bool> remove_imitations(client::Client& client, std::vector<kvstore::Item>& items) {
    std::vector<const kvstore::Item*> by_age;
    for (const kvstore::Item& item : items) {
        by_age.push_back(&item);
    }
    std::ranges::sort(by_age, {}, [](const kvstore::Item* item) { return item->revision.value; });
    kvstore::Revision oldest(UINT64_MAX);
    for (std::size_t low = 0, high = by_age.size(), at = 0; low < high; at = (low + high) / 2) {
        const auto sealed = TRY(read_system_key(client, by_age[at]->key, true));
        if (!sealed) {
            low = at + 1;
        } else if (sealed->revision == by_age[at]->revision) {
            high = at;
            oldest = sealed->revision;
        } else {
            return false;
        }
    }
    std::erase_if(items, [oldest](const kvstore::Item& item) { return item.revision < oldest; });
    return true;
}

JournalAnswer<JournalChange> entry_of_copy(client::Client& client, ByteView prefix, const kvstore::Item& copy) {
    const std::optional<CopyName> name = copy_name_of(copy.key);
    if (!name) {
        return inconsistent("a copy of the key has a malformed name");
    }
    JournalChange change = TRY(read_entry(client, prefix, name->number));
    if (change.entry.key != name->key) {
        return inconsistent(entry_name(name->number) + " differs from its copy");
    }
    return change;
}

// Returns those copies of the puts in `changes` that range reads find cheaply, by entry number. Copies are adjacent if
// their keys are numbered in sequence, or if one key changes often. Otherwise, this gives up after one small read.
std::map<std::uint64_t, kvstore::Item> read_adjacent_copies(client::Client& client,
                                                            const std::vector<JournalChange>& changes) {
    constexpr std::uint32_t first_read_items = 32;
    std::map<std::string, std::uint64_t, std::less<>> wanted;
    for (const JournalChange& change : changes) {
        if (const kvstore::JournalEntry& entry = change.entry; entry.kind == kvstore::JournalEntry::Kind::put) {
            wanted.emplace(string_of(kvstore::journal_copy_key(entry.key, entry.number)), entry.number);
        }
    }
    std::map<std::uint64_t, kvstore::Item> found;
    std::size_t items = 0, bytes = 0;
    while (wanted.size() >= first_read_items && 4 * found.size() >= items && bytes < value_bytes_ahead) {
        kvstore::Range range{bytes_of(wanted.begin()->first), kvstore::key_after(view_of(wanted.rbegin()->first))};
        range.limit = items == 0 ? first_read_items : static_cast<std::uint32_t>(wanted.size());
        auto page = page_of(client.read_sync(range, {.raw_values = true}));
        if (!page || page->items.empty()) {
            break;  // The reads of the single copies report the cause.
        }
        items += page->items.size();
        for (kvstore::Item& item : page->items) {
            bytes += item.key.size() + item.value.size();
            if (const auto match = wanted.find(text_of(item.key)); match != wanted.end()) {
                found.emplace(match->second, std::move(item));
                wanted.erase(match);
            }
        }
    }
    return found;
}

}  // namespace

JournalAnswer<std::optional<Bytes>> journal_covering(client::Client& client, ByteView key) {
    const auto item = TRY(read_system_key(client, bytes_of(kvstore::journals_key), false));
    if (!item) {
        return std::nullopt;
    }
    const auto list = TRY(kvstore::decode_journal_list(item->value).transform_error(inconsistency_of));
    const Bytes* prefix = list.covering(key);
    return prefix != nullptr ? std::optional(*prefix) : std::nullopt;
}

JournalAnswer<void> read_key_history(client::Client& client, ByteView prefix, ByteView key, JournalValues values,
                                     const std::function<bool(JournalChange&)>& visit) {
    kvstore::Range range = keys_below(kvstore::journal_copies_prefix(key));
    range.reverse = true;
    for (bool more = kvstore::fits_journal(key); more;) {
        client::ReadResult result = client.read_sync(range, {.raw_values = true});
        // An auditor may list the copies, whose names lead to the entries.
        if (result.denied && values == JournalValues::omitted && !std::exchange(range.keys_only, true)) {
            continue;
        }
        kvstore::RangeResult page = TRY(page_of(std::move(result)));
        const Bytes last = page.items.empty() ? Bytes() : page.items.back().key;
        const bool is_current = TRY(remove_imitations(client, page.items));
        if (!is_current) {
            continue;
        }
        for (const kvstore::Item& item : page.items) {
            JournalChange change = TRY(range.keys_only ? entry_of_copy(client, prefix, item)
                                                       : decode_journal_record(item).transform_error(inconsistency_of));
            if (values == JournalValues::omitted) {
                change.value.reset();
            }
            if (!visit(change)) {
                return {};
            }
        }
        more = page.more && !last.empty();
        client::continue_behind(range, last);
    }
    return {};
}

JournalAnswer<JournalReader> JournalReader::open(client::Client& client, Bytes prefix, JournalValues values) {
    const JournalChange first = TRY(read_entry(client, prefix, 1));
    return JournalReader(client, std::move(prefix), values, first.entry.revision);
}

JournalAnswer<JournalPosition> JournalReader::head() const {
    kvstore::Range range = keys_below(kvstore::journal_entries_prefix(prefix_));
    range.reverse = true;
    range.limit = 1;
    JournalCursor cursor(*client_, std::move(range), started_);
    const kvstore::Item* item = TRY(cursor.peek());
    if (item == nullptr) {
        return journal_failure(JournalFailure::Kind::diverged, "the journal no longer contains any entry");
    }
    const JournalChange newest = TRY(decode_journal_record(*item).transform_error(inconsistency_of));
    return JournalPosition{newest.entry.number, newest.hash};
}

JournalAnswer<std::vector<JournalChange>> JournalReader::entries_after(JournalPosition position,
                                                                       std::uint64_t last) const {
    const std::uint64_t first = std::max<std::uint64_t>(position.number, 1);
    const std::uint64_t further = std::min<std::uint64_t>(std::max(first, last) - first, limits::range_items_max - 1);
    JournalCursor cursor(*client_,
                         {kvstore::journal_entry_key(prefix_, first),
                          kvstore::key_after(kvstore::journal_entry_key(prefix_, first + further))},
                         started_);
    if (position.number != 0) {
        const kvstore::Item* item = TRY(cursor.peek());
        const bool exists = item != nullptr && item->key == kvstore::journal_entry_key(prefix_, first);
        if (!exists || kvstore::journal_entry_hash(item->value) != position.hash) {
            return journal_failure(JournalFailure::Kind::diverged,
                                   "the journal no longer contains the earlier copy: " + entry_name(first) +
                                       (exists ? " has another hash" : " is missing"));
        }
        cursor.pop();
    }
    std::vector<JournalChange> changes;
    for (; position.number < std::min(last, first + further); cursor.pop()) {
        const kvstore::Item* item = TRY(cursor.peek());
        if (item == nullptr || item->key != kvstore::journal_entry_key(prefix_, position.number + 1)) {
            return inconsistent(entry_name(position.number + 1) + " is missing");
        }
        JournalChange change = TRY(decode_journal_record(*item).transform_error(inconsistency_of));
        if (change.entry.previous != position.hash) {
            return inconsistent(entry_name(position.number) + " does not have the hash that its successor names");
        }
        position = {change.entry.number, change.hash};
        changes.push_back(std::move(change));
    }
    return changes;
}

JournalAnswer<void> JournalReader::read_page(JournalPosition& position, std::uint64_t last,
                                             const std::function<void(JournalChange&)>& visit) const {
    return read_while(position, last, [&visit](JournalChange& change) {
        visit(change);
        return true;
    });
}

JournalAnswer<void> JournalReader::read_while(JournalPosition& position, std::uint64_t last,
                                              const std::function<bool(JournalChange&)>& visit) const {
    std::vector<JournalChange> changes = TRY(entries_after(position, last));
    const auto needs_copy = [this](const JournalChange& change) {
        return values_ == JournalValues::included && change.entry.kind == kvstore::JournalEntry::Kind::put;
    };
    std::map<std::uint64_t, kvstore::Item> adjacent;
    if (values_ == JournalValues::included) {
        adjacent = read_adjacent_copies(*client_, changes);
    }
    std::deque<std::future<client::ReadResult>> copies;
    const auto take_copy = [&](std::uint64_t number) -> JournalAnswer<JournalChange> {
        if (const auto found = adjacent.find(number); found != adjacent.end()) {
            return decode_journal_record(found->second).transform_error(inconsistency_of);
        }
        client::ReadResult result = copies.front().get();
        copies.pop_front();
        return record_in(std::move(result), "the copy of " + entry_name(number));
    };
    std::size_t window = 1, largest = 1;
    auto ahead = changes.begin();
    for (JournalChange& listed : changes) {
        // The window is refilled by halves, so that the requests share packets.
        for (const bool refills = copies.size() <= window / 2;
             refills && ahead != changes.end() && copies.size() < window; ++ahead) {
            if (needs_copy(*ahead) && !adjacent.contains(ahead->entry.number)) {
                const kvstore::Range copy{kvstore::journal_copy_key(ahead->entry.key, ahead->entry.number)};
                copies.push_back(client_->read(copy, client::CallOptions{.raw_values = true}));
            }
        }
        JournalChange change = std::move(listed);
        if (needs_copy(change)) {
            JournalChange copy = TRY(take_copy(change.entry.number));
            if (copy.hash != change.hash) {
                return inconsistent(entry_name(change.entry.number) + " differs from its copy");
            }
            change = std::move(copy);
            largest = std::max(largest, change.value ? change.value->size() : 0);
            window = std::min({window + 1, values_ahead_max, 1 + value_bytes_ahead / largest});
        }
        position = {change.entry.number, change.hash};
        if (!visit(change)) {
            break;
        }
    }
    return {};
}

}  // namespace loyal::proof
