#include "crypto/checksum.h"

#include <sodium.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <iterator>

#include "crypto/xxh3.h"

namespace loyal::crypto {
namespace {

void put_length(crypto_generichash_blake2b_state& state, std::uint64_t length) noexcept {
    std::array<std::uint8_t, 8> bytes{};
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        bytes[i] = static_cast<std::uint8_t>(length >> (8U * i));
    }
    crypto_generichash_blake2b_update(&state, bytes.data(), bytes.size());
}

void put(crypto_generichash_blake2b_state& state, ByteView piece) noexcept {
    put_length(state, piece.size());
    if (!piece.empty()) {
        crypto_generichash_blake2b_update(&state, piece.data(), piece.size());
    }
}

XXH64_hash_t seed_of(std::string_view table, ByteView key) noexcept {
    return XXH3_64bits_withSeed(key.data(), key.size(), XXH3_64bits(table.data(), table.size()));
}

Checksum canonical(XXH128_hash_t hash) noexcept {
    XXH128_canonical_t canonical;
    XXH128_canonicalFromHash(&canonical, hash);
    Checksum result{};
    static_assert(sizeof(canonical.digest) == checksum_bytes);
    std::copy_n(std::begin(canonical.digest), result.size(), result.begin());
    return result;
}

Checksum checksum_of(std::string_view table, ByteView key, ByteView content) noexcept {
    return canonical(xxh3_128(content, seed_of(table, key)));
}

Checksum blake2b_checksum_of(std::string_view table, ByteView key, ByteView content) noexcept {
    static constexpr std::array<std::uint8_t, crypto_generichash_blake2b_PERSONALBYTES> personal = {'s', 'e', 'a', 'l'};
    crypto_generichash_blake2b_state state;
    crypto_generichash_blake2b_init_salt_personal(&state, nullptr, 0, checksum_bytes, nullptr, personal.data());
    put(state, view_of(table));
    put(state, key);
    put(state, content);
    Checksum result{};
    crypto_generichash_blake2b_final(&state, result.data(), result.size());
    return result;
}

std::string name_of_record(std::string_view table, ByteView key) {
    constexpr std::size_t shown_bytes_max = 32;
    const bool cut = key.size() > shown_bytes_max;
    return "record " + to_hex(key.first(std::min(key.size(), shown_bytes_max))) + (cut ? "..." : "") + " of table " +
           std::string(table);
}

}  // namespace

Checksum checksum_of(std::string_view table, ByteView key, ByteView first, ByteView second) {
    if (second.empty()) {
        return checksum_of(table, key, first);
    }
    // For small inputs, concatenating the parts is faster than setting up a streaming hash.
    constexpr std::size_t joined_bytes_max = 1024;
    if (first.size() + second.size() <= joined_bytes_max) {
        std::array<std::uint8_t, joined_bytes_max> joined{};
        const auto end = std::ranges::copy(second, std::ranges::copy(first, joined.begin()).out).out;
        return checksum_of(table, key, ByteView(joined.begin(), end));
    }
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    XXH3_128bits_reset_withSeed(&state, seed_of(table, key));
    XXH3_128bits_update(&state, first.data(), first.size());
    XXH3_128bits_update(&state, second.data(), second.size());
    return canonical(XXH3_128bits_digest(&state));
}

Bytes with_checksum(std::string_view table, ByteView key, ByteView content) {
    Bytes stored;
    stored.reserve(content.size() + checksum_bytes);
    stored.append_range(content);
    append_checksum(table, key, stored);
    return stored;
}

void append_checksum(std::string_view table, ByteView key, Bytes& content) {
    const Checksum mark = checksum_of(table, key, content);
    content.append_range(mark);
}

Result<ByteView> verify_checksum(std::string_view table, ByteView key, ByteView stored) {
    if (stored.size() < checksum_bytes) {
        return fail(Errc::corrupted, name_of_record(table, key) + " is too short to hold a checksum");
    }
    const ByteView content = stored.first(stored.size() - checksum_bytes);
    const ByteView found = stored.last(checksum_bytes);
    const auto is_found = [&](const Checksum& sum) { return std::ranges::equal(sum, found); };
    if (!is_found(checksum_of(table, key, content)) && !is_found(blake2b_checksum_of(table, key, content))) {
        return fail(Errc::corrupted, name_of_record(table, key) + " does not match its checksum");
    }
    return content;
}

}  // namespace loyal::crypto
