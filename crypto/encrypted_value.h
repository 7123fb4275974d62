// Encrypts and decrypts one value with XChaCha20-Poly1305. An encrypted value has this layout:
//
//   marker 7 (89 4C 4B 56 45 4E 43) | version u8 (1) | start of the cluster ID 4 | key ID 16 | nonce 24 | ciphertext
//   | tag 16
//
// The nonce is random. The associated data is everything before the nonce, the whole cluster ID and the name of the
// key in the store, so a value cannot be moved to another key or cluster. For the value of a lock, it is the lock's
// name followed by "lock". The functions are thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "crypto/keyring.h"

namespace loyal::crypto {

inline constexpr std::array<std::uint8_t, 7> encrypted_value_marker{0x89, 'L', 'K', 'V', 'E', 'N', 'C'};
// An encrypted value is this much longer than its plaintext.
inline constexpr std::size_t encrypted_value_overhead_bytes = 68;

// A read or watch of a range can return this in place of a value that cannot be decrypted, so that one writer's value
// cannot block the other keys. Clients refuse to write it, so it cannot replace the stored value by accident.
inline constexpr std::string_view undecryptable_placeholder = "\x89LKVENC-UNDECRYPTABLE";
[[nodiscard]] inline bool is_undecryptable_placeholder(ByteView value) {
    return text_of(value) == undecryptable_placeholder;
}

// Keys and locks have separate names, but the same prefixes. The empty value of a lock is not encrypted, so that
// clients that publish no value can share a lock whether or not they have the keyring.
enum class ValueOf : std::uint8_t { key, lock };

[[nodiscard]] bool has_encrypted_value_marker(ByteView stored);
// Returns the ID of the key that `stored` claims to be encrypted with, or nullopt if it has no well-formed header.
[[nodiscard]] std::optional<EncryptionKeyId> encryption_key_of(ByteView stored);

// Checks that `value` can be written under `key`. Fails with Errc::invalid_argument if the key is under an encrypted
// prefix and the value is too large or the active key is retired, if it is not and the value starts with the marker, or
// if the value is undecryptable_placeholder.
[[nodiscard]] Result<void> check_plain_value(const Keyring& keyring, ByteView key, ByteView value,
                                             ValueOf kind = ValueOf::key);

// Encrypts `value` in place if `key` is under an encrypted prefix. Fails like check_plain_value().
[[nodiscard]] Result<void> encrypt_value(const Keyring& keyring, ByteView key, Bytes& value,
                                         ValueOf kind = ValueOf::key);

// Decrypts `value` in place if `key` is under an encrypted prefix. It leaves `value` unchanged if it fails:
// - Errc::not_found: the keyring lacks the value's key, cluster or prefix.
// - Errc::unauthentic: the value is plaintext under an encrypted prefix, or was modified or moved.
[[nodiscard]] Result<void> decrypt_value(const Keyring& keyring, ByteView key, Bytes& value,
                                         ValueOf kind = ValueOf::key);

}  // namespace loyal::crypto
