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

std::size_t EncodedRange::bytes() const {
    std::size_t sum = 0;
    for (const EncodedField& kv : kvs) {
        sum += kv->size();
    }
    return sum;
}

std::size_t CachedRange::Listing::bytes() const {
    return sizeof(Listing) + begin.size() + end.size() + known_end.size();
}

// Keeps an existing entry.
void CachedRange::insert(std::string_view key, Entry entry) {
    const std::size_t bytes = entry_overhead_bytes + key.size() + entry.kv->size();
    bytes_ += entries_.try_emplace(std::string(key), std::move(entry)).second ? bytes : 0;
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
            insert(key, {change.now.created, revision, encode_kv(change)});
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
    for (std::size_t i = 0; i < items.size(); ++i) {
        if (items[i].revision <= position_) {  // The feed will deliver the others.
            insert(text_of(items[i].key), {items[i].created, items[i].revision, encoded.kvs[i]});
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
    const auto found = std::find_if(listings_.begin(), listings_.end(), [&](const Listing& listing) {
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
    if (listing == nullptr || listing->read_at > position_ || last_creation_ > at) {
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

bool CachedRange::expects(const kvstore::Range& range) const {
    const Listing* listing = range.end && !range.revision ? listing_of(range) : nullptr;
    return (listing != nullptr && (listing->read_at > position_ || listing->known_end == listing->end)) || find(range);
}

// Evicts the keys in turn, so that neighbors, which belong to the same listings, go together.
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
