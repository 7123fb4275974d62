#include "kvstore/state/changed_records.h"

#include <algorithm>
#include <utility>

namespace loyal::kvstore {

namespace {

constexpr std::size_t slots_min = 64;
// More new records than this are sorted on their own and merged.
constexpr std::size_t placed_one_by_one_max = 32;

struct ByKey {
    bool operator()(const ChangedRecords::Record* a, const ChangedRecords::Record* b) const {
        return key_less(a->key, b->key);
    }
};

}  // namespace

void ChangedRecords::grow() {
    std::vector<Slot> before = std::exchange(slots_, {});
    slots_.resize(std::max(slots_min, 2 * before.size()));
    for (const Slot& slot : before) {
        if (slot.record == nullptr) {
            continue;
        }
        std::size_t at = slot.hash & (slots_.size() - 1);
        while (slots_[at].record != nullptr) {
            at = (at + 1) & (slots_.size() - 1);
        }
        slots_[at] = slot;
    }
}

ChangedRecords::Entry ChangedRecords::at(const HashedKey& key) {
    if (slots_.size() < 2 * (records_.size() + 1)) {
        grow();
    }
    Slot& slot = slots_[slot_of(key)];
    if (slot.record != nullptr) {
        return {slot.record->content, false, slot.record->key};
    }
    records_.push_back({Bytes(key.bytes.begin(), key.bytes.end()), std::nullopt});
    slot = {key.hash, &records_.back()};
    // History keys are written in ascending order, so appending usually keeps the list sorted.
    const bool is_last = in_order_ == ordered_.size() && (ordered_.empty() || ByKey()(ordered_.back(), slot.record));
    ordered_.push_back(slot.record);
    in_order_ += is_last ? 1 : 0;
    return {slot.record->content, true, slot.record->key};
}

const ChangedRecords::Ordered& ChangedRecords::ordered() const {
    if (in_order_ == ordered_.size()) {
        return ordered_;
    }
    const auto place = ordered_.begin() + static_cast<std::ptrdiff_t>(in_order_);
    if (ordered_.end() - place > static_cast<std::ptrdiff_t>(placed_one_by_one_max)) {
        std::sort(place, ordered_.end(), ByKey());
        std::ranges::inplace_merge(ordered_, place, ByKey());
    } else {
        for (auto next = place; next != ordered_.end(); ++next) {
            std::rotate(std::upper_bound(ordered_.begin(), next, *next, ByKey()), next, next + 1);
        }
    }
    in_order_ = ordered_.size();
    return ordered_;
}

}  // namespace loyal::kvstore
