// In the result of a range, a value that cannot be decrypted may be replaced with
// crypto::undecryptable_placeholder (docs/develop/encryption.md#errors).
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "crypto/encrypted_value.h"
#include "kvstore/operation/operation.h"

namespace loyal::client {

// What a read or watch of a range does with a value that cannot be decrypted.
enum class Undecryptable : std::uint8_t {
    placeholder,  // It succeeds, so that one writer of a shared prefix cannot block the readers of the other keys.
    fail,         // It fails like the read of that key.
    // The default. Below a prefix that the cluster records as encrypted, it fails if the keyring does not cover the key
    // or if only one party has written there. Any other such value gets a placeholder, as does one in a range that
    // spans organizations.
    automatic,
};
// Receives the error of a value that has been replaced. The message names the key, the cause and the remedy.
using OnPlaceholder = std::function<void(const Error&)>;

// These functions return true if a result has a placeholder.
[[nodiscard]] inline bool holds_placeholder(const kvstore::RangeResult& range) {
    return std::any_of(range.items.begin(), range.items.end(),
                       [](const kvstore::Item& item) { return crypto::is_undecryptable_placeholder(item.value); });
}

[[nodiscard]] inline bool holds_placeholder(const kvstore::TxnResult& result) {
    const auto in_part = [](const kvstore::TxnPart& part) -> bool {
        if (const auto* put = std::get_if<kvstore::PutDone>(&part)) {
            return put->previous && holds_placeholder(*put->previous);
        }
        if (const auto* erase = std::get_if<kvstore::DeleteDone>(&part)) {
            return erase->previous && holds_placeholder(*erase->previous);
        }
        return holds_placeholder(std::get<kvstore::RangeResult>(part));
    };
    return result.parts && std::any_of(result.parts->begin(), result.parts->end(), in_part);
}

[[nodiscard]] inline bool holds_placeholder(const std::vector<kvstore::Change>& changes) {
    return std::any_of(changes.begin(), changes.end(), [](const kvstore::Change& change) {
        return crypto::is_undecryptable_placeholder(change.now.value) ||
               (change.previous && crypto::is_undecryptable_placeholder(change.previous->value));
    });
}

}  // namespace loyal::client
