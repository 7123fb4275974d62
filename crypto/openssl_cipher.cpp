// Implements BulkCipher with OpenSSL.
#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>

#include "base/assert.h"
#include "crypto/bulk_cipher.h"

namespace loyal::crypto {
namespace {

constexpr int gcm_tag_bytes = 16;
using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;  // Freeing it wipes the key.

class OpensslCipher final : public BulkCipher {
 public:
    explicit OpensslCipher(CipherContext context) : context_(std::move(context)) {}

    void encrypt(ByteView nonce, std::span<std::uint8_t> frame) override {
        const int size = static_cast<int>(frame.size()) - gcm_tag_bytes;
        int written = 0;
        const bool is_encrypted =
            EVP_EncryptInit_ex(context_.get(), nullptr, nullptr, nullptr, nonce.data()) == 1 &&
            EVP_EncryptUpdate(context_.get(), frame.data(), &written, frame.data(), size) == 1 && written == size &&
            EVP_EncryptFinal_ex(context_.get(), frame.data() + size, &written) == 1 &&
            EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_GET_TAG, gcm_tag_bytes, frame.data() + size) == 1;
        LOYAL_ASSERT(is_encrypted, "OpenSSL must encrypt with a key that it has accepted");
    }

    bool decrypt(ByteView nonce, ByteView frame, std::span<std::uint8_t> plain) override {
        LOYAL_ASSERT(frame.size() == plain.size() + gcm_tag_bytes, "a frame must consist of its text and a tag");
        const int size = static_cast<int>(plain.size());
        std::array<std::uint8_t, gcm_tag_bytes> tag{};
        std::copy(frame.end() - gcm_tag_bytes, frame.end(), tag.begin());
        int written = 0;
        return EVP_DecryptInit_ex(context_.get(), nullptr, nullptr, nullptr, nonce.data()) == 1 &&
               EVP_DecryptUpdate(context_.get(), plain.data(), &written, frame.data(), size) == 1 && written == size &&
               EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_SET_TAG, gcm_tag_bytes, tag.data()) == 1 &&
               EVP_DecryptFinal_ex(context_.get(), plain.data() + size, &written) == 1;
    }

 private:
    CipherContext context_;
};

}  // namespace

std::unique_ptr<BulkCipher> openssl_cipher(const std::array<std::uint8_t, 32>& key) {
    CipherContext context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    if (!context || EVP_EncryptInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, key.data(), nullptr) != 1) {
        ERR_clear_error();  // A TLS connection of this thread would report the error as its own.
        return nullptr;
    }
    return std::make_unique<OpensslCipher>(std::move(context));
}

}  // namespace loyal::crypto
