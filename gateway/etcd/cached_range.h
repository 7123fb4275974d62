// CachedRange holds some of the keys under one prefix, as of the revision that the prefix's feed has reached. Verified
// reads add keys, and the feed keeps them up to date. It does no I/O.
//
// Invariants:
// - Every entry is its key's version at position().
// - After `horizon_`, no key was deleted, and every key that was put has an entry. A read at `horizon_` or later can
//   therefore be added even if the feed has overtaken it.
#pragma once

#include <map>

#include "client/recipes/whole_range.h"
#include "client/watch.h"
#include "gateway/transport/call.h"
#include "kvstore/operation/operation.h"

namespace loyal::gateway {

// A longer list is not cached, because adding it or finding it would take too long for one turn.
inline constexpr std::size_t cached_list_keys_max = 50'000;

// The content of a RangeResponse.
struct EncodedRange {
    kvstore::Revision revision;
    std::vector<EncodedField> kvs{};
    std::uint64_t count = 0;
    bool more = false;
    std::vector<Reservation> reserved{};  // For Call::reserved.

    [[nodiscard]] std::size_t bytes() const { return size_of(kvs); }
};
// Each element of `kvs` holds one key, or several if the list is too long to be cached.
[[nodiscard]] EncodedRange encode_range(const client::WholeRange& whole);
[[nodiscard]] std::size_t memory_of(const kvstore::RangeResult& result);

// Every `range` below must lie under the prefix, and request keys and values in ascending order without a filter.
class CachedRange {
 public:
    // The feed must deliver the changes after revision `start`.
    explicit CachedRange(kvstore::Revision start) : position_(start), horizon_(start) {}

    void apply(const client::WatchNews& news);  // Takes the feed's next changes or progress.
    // Adds the result of a read. `encoded` holds the same keys as `items`.
    void add(const kvstore::Range& range, const std::vector<kvstore::Item>& items, const EncodedRange& encoded);
    // Returns the result of the read at position(), or nullopt if it is not known. Does not check for compaction.
    [[nodiscard]] std::optional<EncodedRange> find(const kvstore::Range& range) const;
    // Returns true if find() succeeds, or probably will once the feed has caught up.
    [[nodiscard]] bool expects(const kvstore::Range& range) const;
    [[nodiscard]] std::uint64_t keys_in(const kvstore::Range& range) const;  // Bounds the keys that find() visits.
    // Frees some memory. Requires that bytes() is not 0.
    void evict();

    [[nodiscard]] kvstore::Revision position() const { return position_; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    struct Entry {
        kvstore::Revision created, modified;
        EncodedField kv;
    };
    // What a read has shown about a span of keys. It is valid once the feed has reached `read_at`.
    struct Listing {
        std::string begin, end;  // An empty end means no upper bound.
        std::string known_end;   // Every key of the span before this bound has an entry.
        std::uint64_t count = 0;
        kvstore::Revision read_at;

        [[nodiscard]] std::size_t bytes() const;
    };
    using Entries = std::map<std::string, Entry, std::less<>>;

    Entries::iterator insert(Entries::iterator hint, std::string_view key, Entry entry);
    void erase(Entries::iterator entry);
    void erase_listings(const std::function<bool(const Listing&)>& matches);
    [[nodiscard]] const Listing* listing_of(const kvstore::Range& range) const;

    kvstore::Revision position_, horizon_;
    kvstore::Revision last_creation_;
    Entries entries_;
    std::vector<Listing> listings_;  // The oldest comes first.
    std::string last_evicted_;
    std::size_t bytes_ = 0;
};

}  // namespace loyal::gateway
