// In the result of a range, a value that cannot be decrypted may be replaced with
// crypto::undecryptable_placeholder (docs/develop/encryption.md#errors).
#pragma once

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
[[nodiscard]] bool holds_placeholder(const kvstore::RangeResult& range);
[[nodiscard]] bool holds_placeholder(const kvstore::TxnResult& result);
[[nodiscard]] bool holds_placeholder(const std::vector<kvstore::Change>& changes);

}  // namespace loyal::client
