#include "kvstore/tree/key_tally.h"

#include <algorithm>

#include "kvstore/store/store.h"

namespace loyal::kvstore {

void KeyTally::sort_new_keys() const {
    if (bounds_.back() == std::ssize(keys_)) {
        return;
    }
    std::sort(keys_.begin() + bounds_.back(), keys_.end(), KeyLess());
    for (; bounds_.size() > 1; bounds_.pop_back()) {
        const auto last = keys_.begin() + bounds_.back();
        const auto before = keys_.begin() + bounds_[bounds_.size() - 2];
        if (last - before > 2 * (keys_.end() - last)) {
            break;
        }
        std::inplace_merge(before, last, keys_.end(), KeyLess());
    }
    bounds_.push_back(std::ssize(keys_));
}

std::uint64_t KeyTally::count(ByteView begin, ByteView end) const {
    sort_new_keys();
    std::ptrdiff_t count = 0;
    for (std::size_t run = 1; run < bounds_.size(); ++run) {
        const auto last = keys_.begin() + bounds_[run];
        const auto first = std::lower_bound(keys_.begin() + bounds_[run - 1], last, begin, KeyLess());
        count += (end.empty() ? last : std::lower_bound(first, last, end, KeyLess())) - first;
    }
    return static_cast<std::uint64_t>(count);
}

}  // namespace loyal::kvstore
