// Shares counts how much of one resource each principal holds, and decides who must give some of it up when the
// resource is exhausted. A principal that is alone may hold all of it. Among k parties, each can get about 1/(2k) of it
// whatever the others do, and the same holds for the keys within a party. The owner of the resource knows its capacity
// and does the evicting. Single-threaded and deterministic.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>

#include "base/assert.h"
#include "consensus/principal.h"

namespace loyal::consensus {

class Shares {
 public:
    void add(const Principal& holder, std::size_t amount = 1) {
        if (amount == 0) {
            return;
        }
        Holdings& party = parties_[holder.party];
        party.keys[holder.key] += amount;
        party.total += amount;
        total_ += amount;
    }
    void remove(const Principal& holder, std::size_t amount = 1) {
        if (amount == 0) {
            return;
        }
        LOYAL_ASSERT(held(holder) >= amount, "a principal can release only what it holds");
        const auto party = parties_.find(holder.party);
        const auto key = party->second.keys.find(holder.key);
        key->second -= amount;
        party->second.total -= amount;
        if (key->second == 0) {
            party->second.keys.erase(key);
        }
        if (party->second.total == 0) {
            parties_.erase(party);
        }
        total_ -= amount;
    }

    [[nodiscard]] std::size_t total() const { return total_; }
    [[nodiscard]] std::size_t held(const Party& party) const {
        const auto found = parties_.find(party);
        return found == parties_.end() ? 0 : found->second.total;
    }
    [[nodiscard]] std::size_t held(const Principal& holder) const {
        const auto party = parties_.find(holder.party);
        if (party == parties_.end()) {
            return 0;
        }
        const auto key = party->second.keys.find(holder.key);
        return key == party->second.keys.end() ? 0 : key->second;
    }

    // Returns the key that holds the most within the party that holds the most. Requires total() > 0.
    [[nodiscard]] Principal largest() const {
        const auto by_total = [](const auto& a, const auto& b) { return a.second.total < b.second.total; };
        return largest_in(std::ranges::max_element(parties_, by_total)->first);
    }
    // Returns the principal that must give up a holding so that `requester` can get `amount` more, or
    // nullopt if the request must be refused. The victim, or its party, holds at least twice as much as the requester
    // would. That margin keeps two principals from evicting each other in turn.
    [[nodiscard]] std::optional<Principal> victim_for(const Principal& requester, std::size_t amount = 1) const {
        if (total_ == 0) {
            return std::nullopt;
        }
        const std::size_t of_party = held(requester.party);
        if (const Principal most = largest(); held(most.party) >= 2 * (of_party + amount)) {
            return most;
        }
        if (of_party == 0) {
            return std::nullopt;
        }
        const Principal most = largest_in(requester.party);
        return held(most) >= 2 * (held(requester) + amount) ? std::optional(most) : std::nullopt;
    }

 private:
    struct Holdings {
        std::size_t total = 0;
        std::map<ClientId, std::size_t> keys;
    };
    [[nodiscard]] Principal largest_in(const Party& party) const {
        const auto& keys = parties_.at(party).keys;
        const auto by_amount = [](const auto& a, const auto& b) { return a.second < b.second; };
        return {party, std::ranges::max_element(keys, by_amount)->first};
    }

    std::map<Party, Holdings> parties_;
    std::size_t total_ = 0;
};

}  // namespace loyal::consensus
