// ChangedRecords holds the records of one table that have been changed in memory but not yet written to the store.
// Lookups use a hash table. The records are sorted only on demand, which is cheaper than keeping them sorted through
// every change.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "crypto/keyed_hash.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

// A key with its precomputed hash, so that looking it up in several tables hashes it only once.
struct HashedKey {
    explicit HashedKey(ByteView key) : bytes(key), hash(crypto::KeyedHash()(key)) {}
    ByteView bytes;
    std::size_t hash;
};

class ChangedRecords {
 public:
    struct Record {
        Bytes key;
        std::optional<Bytes> content;  // The new content, or nullopt if the record was deleted.
    };
    using Ordered = std::vector<const Record*>;

    // Returns the records sorted by key. The first call after a change does the sorting, so the thread that made the
    // change must make that call. Later calls are safe from any thread.
    [[nodiscard]] const Ordered& ordered() const;
    // Returns the changed content of a record, or null if the record has not been changed here.
    [[nodiscard]] const std::optional<Bytes>* find(const HashedKey& key) const {
        const Record* record = slots_.empty() ? nullptr : slots_[slot_of(key)].record;
        return record == nullptr ? nullptr : &record->content;
    }
    struct Entry {
        std::optional<Bytes>& content;
        // True if the entry was just created. A new entry represents a deleted record until its content is set.
        bool is_new = false;
        ByteView key;  // The stored copy of the key, which is valid as long as the records are.
    };
    [[nodiscard]] Entry at(const HashedKey& key);

 private:
    struct Slot {
        std::size_t hash = 0;
        Record* record = nullptr;
    };
    // Returns the slot that holds the key, or else the free slot where it would go. The table uses open addressing and
    // never removes an entry.
    [[nodiscard]] std::size_t slot_of(const HashedKey& key) const {
        const std::size_t mask = slots_.size() - 1;
        std::size_t at = key.hash & mask;
        while (slots_[at].record != nullptr && !(slots_[at].hash == key.hash && is_of(*slots_[at].record, key))) {
            at = (at + 1) & mask;
        }
        return at;
    }
    static bool is_of(const Record& record, const HashedKey& key) { return std::ranges::equal(record.key, key.bytes); }
    void grow();

    // The changed records. A deque keeps their addresses stable, even when this object is moved.
    std::deque<Record> records_;
    std::vector<Slot> slots_;  // The hash table. Its size is a power of two, and it is at most half full.
    mutable Ordered ordered_;
    // The length of the prefix of `ordered_` that is already sorted by key.
    mutable std::size_t in_order_ = 0;
};

}  // namespace loyal::kvstore
