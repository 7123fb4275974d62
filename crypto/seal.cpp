#include "crypto/seal.h"

#include <sodium.h>
#define XXH_STATIC_LINKING_ONLY  // a state without an allocation
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <iterator>

#include "base/fast_paths.h"
#include "crypto/released_seals.h"

namespace loyal::crypto {
namespace {

std::atomic<bool> released_seals_wanted{false};

bool seals_quickly() noexcept {
    return takes(FastPath::quick_seals) && !released_seals_wanted.load(std::memory_order_acquire);
}

void put_length(crypto_generichash_blake2b_state& state, std::uint64_t length) noexcept {
    std::array<std::uint8_t, 8> bytes{};
    for (std::size_t i = 0; i < bytes.size(); ++i) {
        bytes[i] = static_cast<std::uint8_t>(length >> (8U * i));
    }
    crypto_generichash_blake2b_update(&state, bytes.data(), bytes.size());
}

void put_bytes(crypto_generichash_blake2b_state& state, ByteView piece) noexcept {
    if (!piece.empty()) {
        crypto_generichash_blake2b_update(&state, piece.data(), piece.size());
    }
}

void put(crypto_generichash_blake2b_state& state, ByteView piece) noexcept {
    put_length(state, piece.size());
    put_bytes(state, piece);
}

XXH64_hash_t seed_of(std::string_view table, ByteView key) noexcept {
    return XXH3_64bits_withSeed(key.data(), key.size(), XXH3_64bits(table.data(), table.size()));
}

Seal canonical(XXH128_hash_t hash) noexcept {
    XXH128_canonical_t canonical;
    XXH128_canonicalFromHash(&canonical, hash);
    Seal result{};
    static_assert(sizeof(canonical.digest) == seal_bytes);
    std::copy_n(std::begin(canonical.digest), result.size(), result.begin());
    return result;
}

Seal seal_of(std::string_view table, ByteView key, ByteView content) noexcept {
    return canonical(XXH3_128bits_withSeed(content.data(), content.size(), seed_of(table, key)));
}

Seal earlier_seal_of(std::string_view table, ByteView key, ByteView first, ByteView second = {}) noexcept {
    static constexpr std::array<std::uint8_t, crypto_generichash_blake2b_PERSONALBYTES> personal = {'s', 'e', 'a', 'l'};
    crypto_generichash_blake2b_state state;
    crypto_generichash_blake2b_init_salt_personal(&state, nullptr, 0, seal_bytes, nullptr, personal.data());
    put(state, view_of(table));
    put(state, key);
    put_length(state, first.size() + second.size());
    put_bytes(state, first);
    put_bytes(state, second);
    Seal result{};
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

void write_released_seals(bool released) noexcept {
    released_seals_wanted.store(released, std::memory_order_release);
}

Seal seal_of(std::string_view table, ByteView key, ByteView first, ByteView second) {
    if (!seals_quickly()) {
        return earlier_seal_of(table, key, first, second);
    }
    // To begin a hash of several parts takes longer than to put small ones together.
    constexpr std::size_t joined_bytes_max = 1024;
    if (first.size() + second.size() <= joined_bytes_max) {
        std::array<std::uint8_t, joined_bytes_max> joined{};
        const auto end = std::copy(second.begin(), second.end(), std::copy(first.begin(), first.end(), joined.begin()));
        return seal_of(table, key, ByteView(joined.begin(), end));
    }
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    XXH3_128bits_reset_withSeed(&state, seed_of(table, key));
    XXH3_128bits_update(&state, first.data(), first.size());
    XXH3_128bits_update(&state, second.data(), second.size());
    return canonical(XXH3_128bits_digest(&state));
}

Bytes seal(std::string_view table, ByteView key, ByteView content) {
    Bytes sealed;
    sealed.reserve(content.size() + seal_bytes);
    sealed.insert(sealed.end(), content.begin(), content.end());
    seal_in_place(table, key, sealed);
    return sealed;
}

void seal_in_place(std::string_view table, ByteView key, Bytes& content) {
    const Seal mark = seals_quickly() ? seal_of(table, key, content) : earlier_seal_of(table, key, content);
    content.insert(content.end(), mark.begin(), mark.end());
}

Result<ByteView> unseal(std::string_view table, ByteView key, ByteView sealed) {
    if (sealed.size() < seal_bytes) {
        return fail(Errc::corrupted, name_of_record(table, key) + " is shorter than its seal");
    }
    const ByteView content = sealed.first(sealed.size() - seal_bytes);
    const ByteView found = sealed.last(seal_bytes);
    const auto is_found = [&](const Seal& seal) { return std::equal(seal.begin(), seal.end(), found.begin()); };
    if (!is_found(seal_of(table, key, content)) && !is_found(earlier_seal_of(table, key, content))) {
        return fail(Errc::corrupted, name_of_record(table, key) + " does not match its seal");
    }
    return content;
}

}  // namespace loyal::crypto
