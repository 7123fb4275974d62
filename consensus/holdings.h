// Holdings lists what each principal holds in a table that is limited in items and in bytes, and picks the items to
// evict when the table is full (see Shares). Single-threaded and deterministic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <utility>

#include "consensus/shares.h"

namespace loyal::consensus {

// `Value` lets the owner of the table find an item. An item's `id` is unique, and higher for a newer item.
template <class Value>
class Holdings {
 public:
    Holdings(std::size_t items_max, std::size_t bytes_max) : items_(items_max), bytes_(bytes_max) {}

    // Evicts the newest items of the largest holders until the given principal can add an item of this size. Returns
    // false if the new item must be refused instead. `evict(principal, value)` must call remove() for the evicted item.
    template <class Evict>
    [[nodiscard]] bool make_room(const Principal& requester, std::size_t bytes, const Evict& evict) {
        return bytes_.make_room(requester, bytes, evict) && items_.make_room(requester, 1, evict);
    }
    // Evicts the newest items of the largest holders until the table is within its limits.
    template <class Evict>
    void trim(const Evict& evict) {
        for (Ledger* ledger : {&bytes_, &items_}) {
            while (ledger->is_overfull()) {
                ledger->evict_from(ledger->shares.largest(), evict);
            }
        }
    }
    // Does not check the limits.
    void add(const Principal& holder, std::uint64_t id, std::size_t bytes, const Value& value) {
        items_.add(holder, id, 1, value);
        bytes_.add(holder, id, bytes, value);
    }
    // Does nothing if the item is not listed.
    void remove(const Principal& holder, std::uint64_t id) {
        items_.remove(holder, id);
        bytes_.remove(holder, id);
    }
    [[nodiscard]] bool is_overfull() const { return items_.is_overfull() || bytes_.is_overfull(); }

 private:
    struct Ledger {
        explicit Ledger(std::size_t most) : capacity(most) {}
        [[nodiscard]] bool is_overfull() const { return shares.total() > capacity; }
        void add(const Principal& holder, std::uint64_t id, std::size_t amount, const Value& value) {
            if (amount > 0 && entries.try_emplace({holder, id}, amount, value).second) {
                shares.add(holder, amount);
            }
        }
        void remove(const Principal& holder, std::uint64_t id) {
            if (const auto found = entries.find({holder, id}); found != entries.end()) {
                shares.remove(holder, found->second.first);
                entries.erase(found);
            }
        }
        template <class Evict>
        void evict_from(const Principal& victim, const Evict& evict) {
            const std::size_t before = shares.total();
            evict(victim, Value(std::prev(entries.upper_bound({victim, UINT64_MAX}))->second.second));
            LOYAL_ASSERT(shares.total() < before, "an evicted item must be removed");
        }
        template <class Evict>
        [[nodiscard]] bool make_room(const Principal& requester, std::size_t amount, const Evict& evict) {
            while (shares.total() + amount > capacity) {
                const auto victim = shares.victim_for(requester, amount);
                if (!victim) {
                    return false;
                }
                evict_from(*victim, evict);
            }
            return true;
        }

        std::size_t capacity;
        Shares shares;
        std::map<std::pair<Principal, std::uint64_t>, std::pair<std::size_t, Value>> entries;
    };

    Ledger items_, bytes_;
};

}  // namespace loyal::consensus
