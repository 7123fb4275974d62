// BLAKE2b-256 digests with domain separation (docs/internals/protocol/messages.md; RFC 7693). The notation H(tag, x)
// means the hash of x with `tag`, zero-padded to 16 bytes, in BLAKE2b's personalization field. Each kind of data has
// its own tag, so hashes of different kinds never collide. The functions are pure and thread-safe.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <cstring>
#include <functional>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace loyal::crypto {

struct Digest {
    std::array<std::uint8_t, 32> bytes{};

    friend auto operator<=>(const Digest&, const Digest&) = default;
    [[nodiscard]] bool is_zero() const noexcept { return *this == Digest{}; }
    [[nodiscard]] ByteView view() const noexcept { return bytes; }
    [[nodiscard]] std::string hex() const { return to_hex(bytes); }
    [[nodiscard]] std::string short_hex() const { return to_hex(ByteView(bytes).first(4)); }
};

// Returns the BLAKE2b-256 hash of `data`, written H(tag, data). `tag` separates the hash domains and has at most 16
// bytes.
[[nodiscard]] Digest digest_of(std::string_view tag, ByteView data) noexcept;

// Computes a digest incrementally. The result equals digest_of() over the concatenated pieces.
class Hasher {
 public:
    explicit Hasher(std::string_view tag) noexcept;
    Hasher& update(ByteView data) noexcept;
    [[nodiscard]] Digest finish() noexcept;  // Returns the digest. Call it only once.

 private:
    // Storage for libsodium's crypto_generichash_blake2b_state, so that this header need not include libsodium.
    alignas(64) std::array<std::uint8_t, 384> state_;
};

}  // namespace loyal::crypto

template <>
struct std::hash<loyal::crypto::Digest> {
    std::size_t operator()(const loyal::crypto::Digest& digest) const noexcept {
        std::size_t value = 0;
        std::memcpy(&value, digest.bytes.data(), sizeof value);
        return value;
    }
};
