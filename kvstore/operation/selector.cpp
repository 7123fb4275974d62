#include "kvstore/operation/selector.h"

namespace loyal::kvstore {

std::size_t item_bytes(ByteView key, ByteView value) {
    return 2 + key.size() + 4 + value.size() + 5 * 8;
}

bool Selector::Before::operator()(const Item& a, ByteView value, const Item& b) const {
    const std::strong_ordering keys = text_of(a.key) <=> text_of(b.key);
    std::strong_ordering chosen = keys;
    switch (order) {
        case SortBy::key: break;
        case SortBy::version: chosen = a.version <=> b.version; break;
        case SortBy::created: chosen = a.created.value <=> b.created.value; break;
        case SortBy::modified: chosen = a.revision.value <=> b.revision.value; break;
        case SortBy::value: chosen = text_of(value) <=> text_of(b.value); break;
    }
    return std::is_eq(chosen) ? std::is_lt(keys) : std::is_lt(chosen) != reverse;
}

Selector::Selector(const Range& range, std::size_t items_max, std::size_t bytes_max)
    : selection_(range.selection.value_or(Selection{})),
      keys_only_(range.keys_only),
      count_only_(range.count_only),
      items_max_(items_max),
      bytes_max_(bytes_max),
      kept_(Before{selection_.order, range.reverse}) {}

void Selector::add(Item item, ByteView value) {
    ++seen_;
    if (count_only_ || !selection_.created.hold(item.created) || !selection_.modified.hold(item.revision) ||
        (first_left_out_ && !kept_.key_comp()(item, value, *first_left_out_))) {
        return;
    }
    if (!keys_only_ || selection_.order == SortBy::value) {
        item.value.assign(value.begin(), value.end());
    }
    bytes_ += item_bytes(item.key, item.value);
    kept_.insert(kept_.end(), std::move(item));
    while (kept_.size() > items_max_ || bytes_ > bytes_max_) {
        first_left_out_ = std::move(kept_.extract(std::prev(kept_.end())).value());
        bytes_ -= item_bytes(first_left_out_->key, first_left_out_->value);
    }
}

RangeResult Selector::take() {
    RangeResult result;
    result.more = has_more();
    result.count = count_only_ ? seen_ : kept_.size();
    result.total = seen_;
    result.items.reserve(kept_.size());
    while (!kept_.empty()) {
        result.items.push_back(std::move(kept_.extract(kept_.begin()).value()));
        if (keys_only_) {
            result.items.back().value = Bytes();
        }
    }
    return result;
}

}  // namespace loyal::kvstore
