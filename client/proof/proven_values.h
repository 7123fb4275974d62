// Access to the values in a verified proof. The replicas sign values as they are stored, so a proof holds the
// ciphertext of an encrypted value. Anyone can verify it, and only a holder of the keyring can read it.
#pragma once

#include <functional>

#include "client/placeholders.h"
#include "client/proof/verify_proof.h"
#include "crypto/keyring.h"

namespace loyal::proof {

using ValueVisitor = std::function<Result<void>(ByteView key, Bytes& value)>;
// Calls `visit` for each value of a proven put, compare-and-set, read or state, and stops at the first error. It does
// not visit the values of a transaction.
[[nodiscard]] Result<void> for_each_value(Proven& proven, const ValueVisitor& visit);

// Decrypts those values in place. Fails like decrypt_value() in crypto/encrypted_value.h. Only with
// Undecryptable::placeholder, and in the proof of a range, a value that cannot be decrypted is replaced instead.
[[nodiscard]] Result<void> decrypt_values(const crypto::Keyring& keyring, Proven& proven,
                                          client::Undecryptable mode = client::Undecryptable::fail);

}  // namespace loyal::proof
