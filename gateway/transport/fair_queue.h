// FairQueue yields the items of each lane in order, and takes the lanes in rotation.
#pragma once

#include <unordered_map>

#include "gateway/transport/turns.h"

namespace loyal::gateway {

// An Item has a member `lane`, which is a LanePtr.
template <class Item>
class FairQueue {
 public:
    [[nodiscard]] bool empty() const { return rotation_.empty(); }
    // Returns the lane's first item, or null.
    [[nodiscard]] const Item* first_of(const Lane* lane) const {
        const auto found = places_.find(lane);
        return found == places_.end() ? nullptr : &found->second->front();
    }
    void push(Item item) {
        const auto [place, is_new] = places_.try_emplace(item.lane.get());
        if (is_new) {
            place->second = rotation_.emplace(rotation_.end());
        }
        place->second->push_back(std::move(item));
    }
    Item pop() { return pop(rotation_.front().front().lane.get()); }
    Item pop(const Lane* lane) {
        const auto items = places_.at(lane);
        Item item = std::move(items->front());
        items->pop_front();
        if (items->empty()) {
            rotation_.erase(items);
            places_.erase(lane);
        } else {
            rotation_.splice(rotation_.end(), rotation_, items);
        }
        return item;
    }
    // Removes and returns the items that match. Examines only about `most` items, starting at each lane's first.
    template <class Predicate>
    std::list<Item> extract(std::size_t most, const Predicate& matches) {
        std::list<Item> found;
        const std::size_t per_lane = 1 + most / (1 + rotation_.size());
        for (std::list<Item>& items : rotation_) {
            auto next = items.begin();
            for (std::size_t i = 0; i < per_lane && next != items.end(); ++i) {
                if (const auto each = next++; matches(*each)) {
                    found.splice(found.end(), items, each);
                }
            }
            if (items.empty()) {
                places_.erase(found.back().lane.get());
            }
        }
        rotation_.remove_if([](const std::list<Item>& items) { return items.empty(); });
        return found;
    }

 private:
    std::list<std::list<Item>> rotation_;
    std::unordered_map<const Lane*, typename std::list<std::list<Item>>::iterator> places_;
};

}  // namespace loyal::gateway
