// SignatureCache remembers the valid signatures that were verified last. The same vote arrives in the certificate of
// every peer's VIEW-CHANGE, and the same envelope from its client, in a proposal, and again after a view change.
//
// An entry is a hash of the key, the signature and the whole message, so the cache never changes a result. A sender can
// evict an entry only with a new valid signature, whose verification it is charged for. Thread-safe.
#pragma once

#include <array>
#include <mutex>
#include <vector>

#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::replica {

class SignatureCache final : public crypto::SignatureVerifier {
 public:
    static constexpr std::size_t entries_max = 8'192;

    // `verifier` must outlive this object. A random `salt` keeps senders from choosing which entries they evict.
    SignatureCache(const crypto::SignatureVerifier& verifier, std::uint64_t salt);

    [[nodiscard]] bool verify(const crypto::PublicKey& key, ByteView message,
                              const crypto::Signature& signature) const override;

 private:
    using Bucket = std::array<crypto::Digest, 8>;  // Newest first. Unused entries are zero.

    const crypto::SignatureVerifier& verifier_;
    const std::array<std::uint8_t, 8> salt_;
    mutable std::mutex mutex_;
    mutable std::vector<Bucket> buckets_;
};

}  // namespace loyal::replica
