// Encrypts the values in an operation, and decrypts those in a result or a watch event. The functions do no I/O. They
// fail like encrypt_value() and decrypt_value() in crypto/encrypted_value.h, and may then have changed some values.
#pragma once

#include <functional>
#include <optional>

#include "crypto/encrypted_value.h"
#include "kvstore/operation/operation.h"

namespace loyal::client {

// Decrypts one value in place, like crypto::decrypt_value().
using DecryptValue = std::function<Result<void>(ByteView key, Bytes& value, crypto::ValueOf kind)>;

// The keys in [begin, end), where an empty `end` means no upper bound.
struct Scope {
    Bytes begin, end;
};
// Returns a range that contains all the key ranges whose values `operation` may return, or nullopt if there is none.
// The caller has not chosen those keys, so such a result may have placeholders, while an operation that names all its
// keys fails.
[[nodiscard]] std::optional<Scope> scope_of(const kvstore::Operation& operation);

// Fails if the replicas would have to sort by encrypted values.
[[nodiscard]] Result<void> check_sort_order(const crypto::Keyring& keyring, const kvstore::Range& range);

// Encrypts the values that `operation` writes. Values that it compares stay in plaintext, so an operation for which
// compared_keys() in client/encryption/comparisons.h returns any key must not be sent yet.
[[nodiscard]] Result<void> encrypt_writes(const crypto::Keyring& keyring, kvstore::Operation& operation);

// Returns true if the items that `range` reads include their values.
[[nodiscard]] inline bool reads_values(const kvstore::Range& range) {
    return !range.keys_only && !range.count_only;
}
// Decrypts the result of a read that includes values.
[[nodiscard]] Result<void> decrypt_items(const DecryptValue& decrypt, kvstore::RangeResult& result);
// Decrypts the encoded result of a query of the lock `name`. An undecodable result is left for the caller to report.
[[nodiscard]] Result<void> decrypt_lock_report(const DecryptValue& of_holder, const DecryptValue& of_waiter,
                                               ByteView name, Bytes& result);
// Decrypts the result of `txn`. `txn` may be null if the keyring has no prefixes.
[[nodiscard]] Result<void> decrypt_parts(const DecryptValue& decrypt, const kvstore::Txn* txn,
                                         kvstore::TxnResult& result);
[[nodiscard]] Result<void> decrypt_change(const DecryptValue& decrypt, kvstore::Change& change);

}  // namespace loyal::client
