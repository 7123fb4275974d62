#include "replica/workers/signature_cache.h"

#include <algorithm>
#include <bit>

namespace loyal::replica {

SignatureCache::SignatureCache(const crypto::SignatureVerifier& verifier, std::uint64_t salt)
    : verifier_(verifier),
      salt_(std::bit_cast<std::array<std::uint8_t, 8>>(salt)),
      buckets_(entries_max / std::tuple_size_v<Bucket>) {}

bool SignatureCache::verify(const crypto::PublicKey& key, ByteView message, const crypto::Signature& signature) const {
    // Only the last part has a variable length, so different inputs never form the same bytes.
    const crypto::Digest entry =
        crypto::Hasher("verified").update(salt_).update(key.bytes).update(signature.bytes).update(message).finish();
    Bucket& bucket = buckets_[std::hash<crypto::Digest>()(entry) % buckets_.size()];
    if (const std::lock_guard lock(mutex_); std::ranges::contains(bucket, entry)) {
        return true;
    }
    if (!verifier_.verify(key, message, signature)) {
        return false;
    }
    const std::lock_guard lock(mutex_);
    std::copy_backward(bucket.begin(), bucket.end() - 1, bucket.end());
    bucket.front() = entry;
    return true;
}

}  // namespace loyal::replica
