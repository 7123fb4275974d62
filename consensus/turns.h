// Turns is a queue that serves principals fairly by cost: first the kinds of principal, then the parties of a kind, and
// then the keys of a party. Each level uses self-clocked fair queueing (Golestani, INFOCOM 1994), so cheap items
// overtake expensive ones only until their principal has received as much service. Within a party, the items whose
// principal has no key go first. Single-threaded and deterministic.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <tuple>
#include <type_traits>

#include "consensus/principal.h"

namespace loyal::consensus {

template <class Value>
class Turns {
 public:
    struct Item {
        Principal owner;
        std::uint64_t id = 0;  // Unique for the owner, whose items are served in the order of their IDs.
        std::uint64_t cost = 0;
        Value value{};
    };

    [[nodiscard]] bool empty() const { return kinds_.empty(); }
    // Returns the item whose turn it is. The queue must not be empty.
    [[nodiscard]] Item next() const { return kinds_.head(); }
    void add(const Item& item) { kinds_.apply(item, Action::add); }
    // Removes a queued item, and charges `item.cost` to its owner. That may differ from the cost that it was added
    // with.
    void serve(const Item& item) { kinds_.apply(item, Action::serve); }
    // Removes an item without a charge. Does nothing if the item is not queued.
    void remove(const Principal& owner, std::uint64_t id) { kinds_.apply({owner, id}, Action::remove); }

 private:
    enum class Action : std::uint8_t { add, serve, remove };

    class Items {
     public:
        [[nodiscard]] bool empty() const { return items_.empty(); }
        [[nodiscard]] const Item& head() const { return items_.begin()->second; }
        void apply(const Item& item, Action action) {
            if (action == Action::add) {
                items_.emplace(item.id, item);
            } else {
                items_.erase(item.id);
            }
        }

     private:
        std::map<std::uint64_t, Item> items_;
    };

    // Divides the service among flows, each of which is a `Queue`. `Name` is the part of a principal that selects one.
    template <class Name, class Queue>
    class Level {
     public:
        [[nodiscard]] bool empty() const { return flows_.empty(); }
        [[nodiscard]] const Item& head() const { return flows_.at(std::get<2>(*order_.begin())).queue.head(); }
        void apply(const Item& item, Action action) {
            const Name name = name_in(item.owner);
            auto found = flows_.find(name);
            if (found != flows_.end()) {
                order_.erase(found->second.place);
            } else if (action == Action::add) {
                found = flows_.try_emplace(name).first;
                found->second.served = now_;
            } else {
                return;
            }
            Flow& flow = found->second;
            flow.queue.apply(item, action);
            const bool goes_first = std::is_same_v<Name, ClientId> && name == Name{};
            if (action == Action::serve && !goes_first) {
                flow.served += item.cost;
                now_ = std::max(now_, flow.served);
            }
            if (flow.queue.empty()) {
                flows_.erase(found);
                return;
            }
            const Item& first = flow.queue.head();
            flow.place = {goes_first ? 0 : flow.served + first.cost, first.id, name};
            order_.insert(flow.place);
        }

     private:
        // The virtual time at which a flow's first item finishes, that item's ID, and the flow.
        using Place = std::tuple<std::uint64_t, std::uint64_t, Name>;
        struct Flow {
            std::uint64_t served = 0;  // The virtual time up to which the flow has been served.
            Place place;
            Queue queue;
        };
        [[nodiscard]] static Name name_in(const Principal& owner) {
            if constexpr (std::is_same_v<Name, ClientId>) {
                return owner.key;
            } else if constexpr (std::is_same_v<Name, Party>) {
                return owner.party;
            } else {
                return owner.party.kind;
            }
        }

        std::map<Name, Flow> flows_;
        std::set<Place> order_;
        std::uint64_t now_ = 0;
    };

    Level<Party::Kind, Level<Party, Level<ClientId, Items>>> kinds_;
};

}  // namespace loyal::consensus
