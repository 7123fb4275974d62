#include "kvstore/store/empty_spans.h"

#include <algorithm>

namespace loyal::kvstore {

Bytes successor_of(ByteView key) {
    Bytes next(key.size() + 1, 0);
    std::ranges::copy(key, next.begin());
    return next;
}

const EmptySpans::Span* EmptySpans::containing(ByteView key) const {
    const auto above = spans_.upper_bound(key);
    return above != spans_.begin() && key_less(key, std::prev(above)->second) ? &*std::prev(above) : nullptr;
}

void EmptySpans::add(Bytes begin, Bytes end) {
    if (const Span* first = containing(begin); first != nullptr) {
        begin = first->first;
    }
    for (auto next = spans_.lower_bound(begin); next != spans_.end() && key_less(next->first, end);
         next = spans_.erase(next)) {
        if (key_less(end, next->second)) {
            end = next->second;
        }
    }
    spans_.emplace(std::move(begin), std::move(end));
}

void EmptySpans::split_at(ByteView key) {
    const Span* span = containing(key);
    if (span == nullptr) {
        return;
    }
    auto old = spans_.extract(spans_.find(span->first));
    if (Bytes next = successor_of(key); key_less(next, old.mapped())) {
        spans_.emplace(std::move(next), std::move(old.mapped()));
    }
    if (key_less(old.key(), key)) {
        spans_.emplace(std::move(old.key()), Bytes(key.begin(), key.end()));
    }
}

}  // namespace loyal::kvstore
