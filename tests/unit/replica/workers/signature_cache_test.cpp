#include "replica/workers/signature_cache.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>

#include "replica/counted_verifier.h"

namespace loyal::replica::signature_cache_test {
namespace {

// Accepts the decimal numbers that are even.
struct EvenVerifier final : crypto::SignatureVerifier {
    bool verify(const crypto::PublicKey&, ByteView message, const crypto::Signature&) const override {
        ++calls;
        return message.back() % 2 == 0;
    }
    mutable std::atomic<std::size_t> calls{0};
};

void verify_numbers(const SignatureCache& cache, std::size_t from, std::size_t to, std::size_t step) {
    for (std::size_t number = from; number < to; number += step) {
        ASSERT_EQ(cache.verify({}, view_of(std::to_string(number)), {}), number % 2 == 0);
    }
}

TEST(SignatureCacheTest, a_cached_verification_is_reused_only_for_the_same_key_message_and_signature) {
    const CountedVerifier counted;
    const SignatureCache cache(counted, 1);
    const crypto::Identity signer = crypto::Identity::from_seed({}), other = crypto::Identity::from_seed({1});
    const crypto::Signature signature = signer.sign(view_of("vote"));
    crypto::Signature changed = signature;
    changed.bytes.back() ^= 1U;
    for (int round = 0; round < 2; ++round) {
        EXPECT_FALSE(cache.verify(other.public_key(), view_of("vote"), signature));
        EXPECT_FALSE(cache.verify(signer.public_key(), view_of("votes"), signature));
        EXPECT_FALSE(cache.verify(signer.public_key(), view_of("vote"), changed));
        EXPECT_TRUE(cache.verify(signer.public_key(), view_of("vote"), signature));
    }
    EXPECT_EQ(counted.count(), 7U) << "only the valid signature is remembered";
}

TEST(SignatureCacheTest, only_new_valid_signatures_evict_old_ones) {
    const EvenVerifier even;
    const SignatureCache cache(even, 1);
    const auto misses = [&] {
        even.calls = 0;
        verify_numbers(cache, 0, 1'000, 2);
        return even.calls.load();
    };
    EXPECT_EQ(misses(), 500U);
    verify_numbers(cache, 1, 8 * SignatureCache::entries_max, 2);
    EXPECT_EQ(misses(), 0U);
    verify_numbers(cache, 1'000, 8 * SignatureCache::entries_max, 2);
    EXPECT_EQ(misses(), 500U);
    EXPECT_EQ(misses(), 0U);
}

TEST(SignatureCacheTest, concurrent_threads_get_correct_results) {
    const EvenVerifier even;
    const SignatureCache cache(even, 1);
    const auto verify_all = [&] { verify_numbers(cache, 0, 4 * SignatureCache::entries_max, 1); };
    std::thread other(verify_all);
    verify_all();
    other.join();
}

}  // namespace
}  // namespace loyal::replica::signature_cache_test
