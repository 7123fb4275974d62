// An optional second implementation of AES-256-GCM, for the large frames of a connection. It produces the same bytes as
// libsodium, so each end of a connection chooses for itself. The client library needs only libsodium.
#pragma once

#include <array>
#include <memory>

#include "base/bytes.h"

namespace loyal::crypto {

// Smaller frames are faster with libsodium, which has less overhead per call.
inline constexpr std::size_t bulk_bytes_min = 2048;

// Holds one key, for one direction of a connection. A nonce has 12 bytes, and the tag of 16 bytes follows the
// ciphertext.
class BulkCipher {
 public:
    virtual ~BulkCipher() = default;
    // Encrypts `frame` in place, and overwrites its last 16 bytes with the tag.
    virtual void encrypt(ByteView nonce, std::span<std::uint8_t> frame) = 0;
    // Returns false if the tag is wrong. `plain` then holds unauthenticated bytes, which the caller must discard.
    [[nodiscard]] virtual bool decrypt(ByteView nonce, ByteView frame, std::span<std::uint8_t> plain) = 0;
};

// Creates a cipher, or returns null if the implementation is unavailable.
using MakeBulkCipher = std::unique_ptr<BulkCipher> (*)(const std::array<std::uint8_t, 32>& key);

// Selects the implementation for this process, or none if `make` is null. Call it before starting a second thread.
void use_bulk_cipher(MakeBulkCipher make);

// OpenSSL's implementation, which is in the library loyal_openssl_cipher.
[[nodiscard]] std::unique_ptr<BulkCipher> openssl_cipher(const std::array<std::uint8_t, 32>& key);

}  // namespace loyal::crypto
