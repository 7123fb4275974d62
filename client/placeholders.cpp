#include "client/placeholders.h"

#include <algorithm>

namespace loyal::client {

bool holds_placeholder(const kvstore::RangeResult& range) {
    return std::ranges::any_of(
        range.items, [](const kvstore::Item& item) { return crypto::is_undecryptable_placeholder(item.value); });
}

bool holds_placeholder(const kvstore::TxnResult& result) {
    const auto in_part = [](const kvstore::TxnPart& part) -> bool {
        if (const auto* put = std::get_if<kvstore::PutDone>(&part)) {
            return put->previous && holds_placeholder(*put->previous);
        }
        if (const auto* erase = std::get_if<kvstore::DeleteDone>(&part)) {
            return erase->previous && holds_placeholder(*erase->previous);
        }
        return holds_placeholder(std::get<kvstore::RangeResult>(part));
    };
    return result.parts && std::ranges::any_of(*result.parts, in_part);
}

bool holds_placeholder(const std::vector<kvstore::Change>& changes) {
    return std::ranges::any_of(changes, [](const kvstore::Change& change) {
        return crypto::is_undecryptable_placeholder(change.now.value) ||
               (change.previous && crypto::is_undecryptable_placeholder(change.previous->value));
    });
}

}  // namespace loyal::client
