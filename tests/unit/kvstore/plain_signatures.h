// Signatures for tests that need no secret key: a hash of the public key and the message.
#pragma once

#include <algorithm>

#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::kvstore::test {

struct PlainSignatures final : crypto::SignatureVerifier {
    static crypto::Signature of(const crypto::PublicKey& key, ByteView message) {
        crypto::Signature signature;
        std::ranges::copy(crypto::Hasher("plain").update(key.bytes).update(message).finish().bytes,
                          signature.bytes.begin());
        return signature;
    }
    [[nodiscard]] bool verify(const crypto::PublicKey& key, ByteView message,
                              const crypto::Signature& signature) const override {
        return signature.bytes == of(key, message).bytes;
    }
};

}  // namespace loyal::kvstore::test
