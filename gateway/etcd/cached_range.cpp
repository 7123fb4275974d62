#include "gateway/etcd/cached_range.h"

#include <algorithm>

#include "gateway/etcd/translation.h"

namespace loyal::gateway {

namespace {

using kvstore::Revision;

constexpr std::size_t listings_max = 64;           // Each creation and deletion of a key visits them all.
constexpr std::size_t entry_overhead_bytes = 192;  // A node of the map, a shared string and their allocations.

bool is_before(std::string_view key, std::string_view end) {
    return end.empty() || key < end;
}

}  // namespace

EncodedRange encode_range(const client::WholeRange& whole) {
    constexpr std::size_t joined_bytes_target = 256U << 10U;
    const std::vector<kvstore::Item>& items = whole.range.items;
    EncodedRange encoded{whole.revision, {}, whole.range.total.value_or(whole.range.count), whole.range.more};
    encoded.kvs.reserve(std::min(items.size(), cached_list_keys_max));
    std::string joined;
    for (const kvstore::Item& item : items) {
        if (items.size() <= cached_list_keys_max) {
            encoded.kvs.push_back(encode_kv(item));
        } else if (joined.append(*encode_kv(item)).size() >= joined_bytes_target || &item == &items.back()) {
            encoded.kvs.push_back(std::make_shared<const std::string>(joined));
            joined.clear();
        }
    }
    return encoded;
}

std::size_t memory_of(const kvstore::RangeResult& result) {
    std::size_t bytes = 0;
    for (const kvstore::Item& item : result.items) {
        bytes += sizeof(item) + item.key.size() + item.value.size();
    }
    return bytes;
}

std::size_t CachedRange::Listing::bytes() const {
    return sizeof(Listing) + begin.size() + end.size() + known_end.size();
}

// Keeps an existing entry. Returns the hint for the next key.
CachedRange::Entries::iterator CachedRange::insert(Entries::iterator hint, std::string_view key, Entry entry) {
    const std::size_t bytes = entry_overhead_bytes + key.size() + entry.kv->size();
    const std::size_t before = entries_.size();
    const auto place = entries_.try_emplace(hint, std::string(key), std::move(entry));
    bytes_ += entries_.size() > before ? bytes : 0;
    return std::next(place);
}

void CachedRange::erase(Entries::iterator entry) {
    bytes_ -= entry_overhead_bytes + entry->first.size() + entry->second.kv->size();
    entries_.erase(entry);
}

void CachedRange::erase_listings(const std::function<bool(const Listing&)>& matches) {
    std::erase_if(listings_, [&](const Listing& listing) {
        const bool is_erased = matches(listing);
        bytes_ -= is_erased ? listing.bytes() : 0;
        return is_erased;
    });
}

void CachedRange::apply(const client::WatchNews& news) {
    for (const kvstore::Change& change : news.changes) {
        const std::string_view key = text_of(change.key);
        const Revision revision = change.now.id.revision;
        const bool deletes = change.now.version == 0;
        if (const auto old = entries_.find(key); old != entries_.end()) {
            erase(old);
        }
        if (!deletes) {
            insert(entries_.end(), key, {change.now.created, revision, encode_kv(change)});
        }
        if (change.now.version > 1) {
            continue;
        }
        (deletes ? horizon_ : last_creation_) = revision;
        for (Listing& listing : listings_) {
            if (revision > listing.read_at && key >= listing.begin && is_before(key, listing.end)) {
                listing.count = deletes ? listing.count - 1 : listing.count + 1;
            }
        }
    }
    position_ = news.revision;
}

void CachedRange::add(const kvstore::Range& range, const std::vector<kvstore::Item>& items,
                      const EncodedRange& encoded) {
    const Revision read_at = range.revision.value_or(encoded.revision);
    if (read_at < horizon_ || items.empty()) {
        return;
    }
    auto hint = entries_.end();
    for (std::size_t i = 0; i < items.size(); ++i) {
        if (items[i].revision <= position_) {  // The feed will deliver the others.
            hint = insert(hint, text_of(items[i].key), {items[i].created, items[i].revision, encoded.kvs[i]});
        }
    }
    if (!range.end) {
        return;
    }
    Listing listing{string_of(range.begin), string_of(*range.end),
                    encoded.more ? string_of(items.back().key) + '\0' : string_of(*range.end), encoded.count, read_at};
    if (last_creation_ > read_at) {
        for (auto each = entries_.lower_bound(listing.begin);
             each != entries_.end() && is_before(each->first, listing.end); ++each) {
            listing.count += each->second.created > read_at ? 1U : 0U;
        }
    }
    const Listing* replaced = listing_of(range);
    if (replaced == nullptr && listings_.size() == listings_max) {
        replaced = &listings_.front();
    }
    erase_listings([replaced](const Listing& each) { return &each == replaced; });
    bytes_ += listings_.emplace_back(std::move(listing)).bytes();
}

const CachedRange::Listing* CachedRange::listing_of(const kvstore::Range& range) const {
    const auto found = std::ranges::find_if(listings_, [&](const Listing& listing) {
        return listing.begin == text_of(range.begin) && listing.end == text_of(*range.end);
    });
    return found == listings_.end() ? nullptr : &*found;
}

std::optional<EncodedRange> CachedRange::find(const kvstore::Range& range) const {
    const Revision at = range.revision.value_or(position_);
    auto entry = entries_.lower_bound(text_of(range.begin));
    if (at > position_ || at < horizon_) {
        return std::nullopt;
    }
    if (!range.end) {
        if (entry == entries_.end() || entry->first != text_of(range.begin) || entry->second.modified > at) {
            return std::nullopt;
        }
        return EncodedRange{position_, {entry->second.kv}, 1};
    }
    const Listing* listing = listing_of(range);
    if (listing == nullptr || listing->read_at > position_ || last_creation_ > at ||
        keys_in(range) > cached_list_keys_max) {
        return std::nullopt;
    }
    EncodedRange result{position_, {}, listing->count, range.limit != 0 && range.limit < listing->count};
    for (std::uint64_t left = result.more ? range.limit : result.count; left > 0; --left, ++entry) {
        if (entry == entries_.end() || !is_before(entry->first, listing->known_end) || entry->second.modified > at) {
            return std::nullopt;
        }
        result.kvs.push_back(entry->second.kv);
    }
    return result;
}

std::uint64_t CachedRange::keys_in(const kvstore::Range& range) const {
    const Listing* listing = range.end ? listing_of(range) : nullptr;
    return listing == nullptr ? 1
                              : std::min<std::uint64_t>(listing->count, range.limit == 0 ? UINT64_MAX : range.limit);
}

// One turn can bring hundreds of requests, so only the start of a long list is examined.
bool CachedRange::expects(const kvstore::Range& range) const {
    constexpr std::uint32_t examined_keys_max = 512;
    if (const std::uint64_t keys = keys_in(range); keys > examined_keys_max) {
        kvstore::Range start = range;
        start.limit = examined_keys_max;
        return keys <= cached_list_keys_max && expects(start);
    }
    const Listing* listing = range.end && !range.revision ? listing_of(range) : nullptr;
    return (listing != nullptr && (listing->read_at > position_ || listing->known_end == listing->end)) || find(range);
}

// Evicts one key per call, in key order, so that neighbors, which belong to the same listings, are evicted together.
void CachedRange::evict() {
    if (entries_.empty()) {
        return erase_listings([](const Listing&) { return true; });
    }
    auto entry = entries_.upper_bound(last_evicted_);
    entry = entry == entries_.end() ? entries_.begin() : entry;
    last_evicted_ = entry->first;
    horizon_ = std::max(horizon_, entry->second.modified);
    erase(entry);
    erase_listings([this](const Listing& listing) {
        return last_evicted_ >= listing.begin && is_before(last_evicted_, listing.known_end);
    });
}

}  // namespace loyal::gateway
