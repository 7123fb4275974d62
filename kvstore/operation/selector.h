// Selector: of the items of a range, which may come in any order, the first ones by its order, bounds and limit. It
// holds no more than these. Pure.
#pragma once

#include <set>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

// What an item takes in an encoded RangeResult.
[[nodiscard]] std::size_t item_bytes(ByteView key, ByteView value);

class Selector {
 public:
    // Values that it sorts by count as bytes, also where only keys are asked for.
    Selector(const Range& range, std::size_t items_max, std::size_t bytes_max);

    // `item` has no value yet: that is copied only when it is kept.
    void add(Item item, ByteView value);
    [[nodiscard]] std::uint64_t seen() const { return seen_; }
    // One that was within the bounds had no room.
    [[nodiscard]] bool has_more() const { return first_left_out_.has_value(); }
    [[nodiscard]] RangeResult take();

 private:
    struct Before {
        SortBy order;
        bool reverse;
        bool operator()(const Item& a, const Item& b) const { return (*this)(a, a.value, b); }
        bool operator()(const Item& a, ByteView value, const Item& b) const;
    };

    Selection selection_;
    bool keys_only_, count_only_;
    std::size_t items_max_, bytes_max_;
    std::set<Item, Before> kept_;
    std::optional<Item> first_left_out_;
    std::size_t bytes_ = 0;
    std::uint64_t seen_ = 0;
};

}  // namespace loyal::kvstore
