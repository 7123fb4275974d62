// SimSigner and SimVerifier: fast stand-ins for real signatures. A real signature takes 50 microseconds, whereas a
// simulated one is a single keyed hash (a MAC; Bellare, Canetti, Krawczyk, CRYPTO'96). The verifier knows the secret
// behind every public key in the simulation but never exposes it, so replicas can verify any signature and cannot forge
// one. Both classes are single-threaded.
#pragma once

#include <map>

#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::sim {

class SimSigner final : public crypto::Signer {
 public:
    explicit SimSigner(std::uint64_t key_seed);
    [[nodiscard]] crypto::Signature sign(ByteView message) const override;
    [[nodiscard]] const crypto::PublicKey& public_key() const override { return public_key_; }

 private:
    friend class SimVerifier;
    crypto::Digest secret_;
    crypto::PublicKey public_key_;
};

class SimVerifier final : public crypto::SignatureVerifier {
 public:
    void learn(const SimSigner& signer) { secrets_.emplace(signer.public_key_, signer.secret_); }
    [[nodiscard]] bool verify(const crypto::PublicKey& key, ByteView message,
                              const crypto::Signature& signature) const override;
    [[nodiscard]] std::uint64_t verifications() const { return verifications_; }

 private:
    mutable std::uint64_t verifications_ = 0;
    std::map<crypto::PublicKey, crypto::Digest> secrets_;
};

}  // namespace loyal::sim
