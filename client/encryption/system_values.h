// The replicas write the values below `!loyal/` in plaintext, even if a keyring covers all keys.
#pragma once

#include "crypto/encrypted_value.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {

// Returns true if the value must be neither decrypted nor re-encrypted.
[[nodiscard]] inline bool is_system_value(ByteView key, ByteView value) {
    return kvstore::is_system_key(key) && !crypto::has_encrypted_value_marker(value);
}

}  // namespace loyal::client
