// Wrappers of XXH3 that use the CPU's widest vector instructions. A distribution compiles libxxhash for SSE2, and on
// x86 may add functions that select AVX2 or AVX-512 at run time. All variants return the same hashes.
#pragma once

#define XXH_STATIC_LINKING_ONLY  // Exposes XXH3_state_t, so that it can live on the stack.
#include <xxhash.h>

#include "base/bytes.h"

// These are null if the library lacks them. Their header, xxh_x86dispatch.h, would make them mandatory.
// NOLINTBEGIN(readability-identifier-naming)
extern "C" {
[[gnu::weak]] XXH64_hash_t XXH3_64bits_withSeed_dispatch(const void* input, size_t size, XXH64_hash_t seed);
[[gnu::weak]] XXH128_hash_t XXH3_128bits_withSeed_dispatch(const void* input, size_t size, XXH64_hash_t seed);
}
// NOLINTEND(readability-identifier-naming)

namespace loyal::crypto {

// The AVX2 functions of libxxhash 0.8.1 can return without clearing the upper halves of the vector registers. Every
// later switch between SSE and AVX code then stalls the CPU for longer than hashing a small record takes.
template <class Hash>
[[nodiscard]] Hash after_avx(Hash hash) noexcept {
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx")) {
        asm volatile("vzeroupper" ::
                         : "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8", "xmm9", "xmm10",
                           "xmm11", "xmm12", "xmm13", "xmm14", "xmm15");
    }
#endif
    return hash;
}

[[nodiscard]] inline XXH64_hash_t xxh3_64(ByteView input, XXH64_hash_t seed) noexcept {
    const auto hash = XXH3_64bits_withSeed_dispatch != nullptr ? XXH3_64bits_withSeed_dispatch : XXH3_64bits_withSeed;
    return after_avx(hash(input.data(), input.size(), seed));
}

[[nodiscard]] inline XXH128_hash_t xxh3_128(ByteView input, XXH64_hash_t seed) noexcept {
    const auto hash =
        XXH3_128bits_withSeed_dispatch != nullptr ? XXH3_128bits_withSeed_dispatch : XXH3_128bits_withSeed;
    return after_avx(hash(input.data(), input.size(), seed));
}

}  // namespace loyal::crypto
