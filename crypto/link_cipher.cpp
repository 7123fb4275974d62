// Implements LinkCipher (crypto/link.h), which encrypts and decrypts the frames of an established connection.
#include <sodium.h>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/link_keys.h"

namespace loyal::crypto {
namespace {

static_assert(LinkCipher::overhead_bytes == crypto_aead_chacha20poly1305_ietf_ABYTES);
static_assert(LinkCipher::overhead_bytes == crypto_aead_aes256gcm_ABYTES);
static_assert(crypto_aead_chacha20poly1305_ietf_KEYBYTES == 32 && crypto_aead_aes256gcm_KEYBYTES == 32);
static_assert(crypto_aead_aes256gcm_NPUBBYTES == crypto_aead_chacha20poly1305_ietf_NPUBBYTES);
static_assert(sizeof(crypto_aead_aes256gcm_state) <= sizeof(LinkCipher::Keys::Schedules::send));
static_assert(alignof(crypto_aead_aes256gcm_state) <= alignof(LinkCipher::Keys::Schedules));

using Nonce = std::array<std::uint8_t, crypto_aead_chacha20poly1305_ietf_NPUBBYTES>;

// The nonce is the frame's number, in little-endian. Each direction has its own key, so both can count from zero.
Nonce nonce_of(std::uint64_t frame) noexcept {
    Nonce nonce{};
    for (std::size_t i = 0; i < 8; ++i) {
        nonce[i] = static_cast<std::uint8_t>(frame >> (8U * i));
    }
    return nonce;
}

template <class Bytes512>
auto* state_in(Bytes512& schedule) {
    return reinterpret_cast<crypto_aead_aes256gcm_state*>(schedule.data());
}

MakeBulkCipher& bulk_cipher_maker() {
    static MakeBulkCipher make = nullptr;
    return make;
}

// Returns true if `cipher` should handle a frame of this size, and creates it with `key` if necessary.
bool prepare_bulk(std::unique_ptr<BulkCipher>& cipher, const std::array<std::uint8_t, 32>& key, std::size_t bytes) {
    if (bytes < bulk_bytes_min || bulk_cipher_maker() == nullptr) {
        return false;
    }
    if (!cipher) {
        cipher = bulk_cipher_maker()(key);
    }
    return cipher != nullptr;
}

// Returns false if the frame is not authentic.
bool decrypt_frame(LinkCipher::Keys& keys, ByteView sealed, Bytes& plain) {
    const Nonce nonce = nonce_of(keys.received_frames);
    if (!keys.aes) {
        return crypto_aead_chacha20poly1305_ietf_decrypt(plain.data(), nullptr, nullptr, sealed.data(), sealed.size(),
                                                         nullptr, 0, nonce.data(), keys.receive.data()) == 0;
    }
    if (prepare_bulk(keys.bulk_receive, keys.receive, plain.size())) {
        return keys.bulk_receive->decrypt(nonce, sealed, plain);
    }
    return crypto_aead_aes256gcm_decrypt_afternm(plain.data(), nullptr, nullptr, sealed.data(), sealed.size(), nullptr,
                                                 0, nonce.data(), state_in(keys.aes->receive)) == 0;
}

// Counts a frame of `bytes` against `key`, which is one of the two in `keys`, and replaces the key once it is used up.
// The next key is a one-way function of the current one.
void count_use(LinkCipher::Keys& keys, std::array<std::uint8_t, 32>& key, LinkCipher::Keys::Use& use,
               std::size_t bytes) {
    use.bytes += bytes;
    ++use.frames;
    if (use.bytes < keys.limit.bytes && use.frames < keys.limit.frames) {
        return;
    }
    std::array<std::uint8_t, crypto_kdf_KEYBYTES> next{};
    crypto_kdf_derive_from_key(next.data(), next.size(), 0, "LKVrekey", key.data());
    key = next;
    sodium_memzero(next.data(), next.size());
    use = {};
    if (keys.aes) {
        keys.use_aes();
    }
}

}  // namespace

void use_bulk_cipher(MakeBulkCipher make) {
    bulk_cipher_maker() = make;
}

bool has_fast_aes() {
    return crypto_aead_aes256gcm_is_available() == 1;
}

void LinkCipher::Keys::use_aes() {
    bulk_receive.reset();
    bulk_send.reset();
    if (!aes) {
        aes = std::make_unique<Schedules>();
    }
    crypto_aead_aes256gcm_beforenm(state_in(aes->receive), receive.data());
    crypto_aead_aes256gcm_beforenm(state_in(aes->send), send.data());
}

LinkCipher::Keys::~Keys() {
    sodium_memzero(receive.data(), receive.size());
    sodium_memzero(send.data(), send.size());
    if (aes) {
        sodium_memzero(aes.get(), sizeof *aes);
    }
}

LinkCipher::LinkCipher(std::unique_ptr<Keys> keys) : keys_(std::move(keys)) {}
LinkCipher::~LinkCipher() = default;
LinkCipher::LinkCipher(LinkCipher&&) noexcept = default;
LinkCipher& LinkCipher::operator=(LinkCipher&&) noexcept = default;

void LinkCipher::seal_in_place(Bytes& frame, std::size_t from) {
    LOYAL_ASSERT(keys_ != nullptr, "seal() called on a moved-from LinkCipher");
    if (keys_->sent_frames >= link_frames_max) {
        frame.resize(from);
        return;
    }
    const Nonce nonce = nonce_of(keys_->sent_frames++);
    const std::size_t size = frame.size() - from;
    frame.resize(frame.size() + overhead_bytes);
    std::uint8_t* const text = frame.data() + from;  // libsodium supports in-place encryption.
    if (keys_->aes && prepare_bulk(keys_->bulk_send, keys_->send, size)) {
        keys_->bulk_send->encrypt(nonce, {text, size + overhead_bytes});
    } else if (keys_->aes) {
        crypto_aead_aes256gcm_encrypt_afternm(text, nullptr, text, size, nullptr, 0, nullptr, nonce.data(),
                                              state_in(keys_->aes->send));
    } else {
        crypto_aead_chacha20poly1305_ietf_encrypt(text, nullptr, text, size, nullptr, 0, nullptr, nonce.data(),
                                                  keys_->send.data());
    }
    count_use(*keys_, keys_->send, keys_->send_use, size);
}

Bytes LinkCipher::seal(ByteView plain) {
    Bytes sealed;
    sealed.reserve(plain.size() + overhead_bytes);
    sealed.assign(plain.begin(), plain.end());
    seal_in_place(sealed, 0);
    return sealed;
}

Result<Bytes> LinkCipher::open(ByteView sealed) {
    LOYAL_ASSERT(keys_ != nullptr, "open() called on a moved-from LinkCipher");
    if (keys_->broken) {
        return fail(Errc::unauthentic, "an earlier frame failed authentication; the connection must be closed");
    }
    keys_->broken = true;  // Reset below if this frame verifies.
    if (keys_->received_frames >= link_frames_max) {
        return fail(Errc::unauthentic, "the connection's frame counter is exhausted; reconnect");
    }
    if (sealed.size() < overhead_bytes || sealed.size() > limits::frame_bytes_max + overhead_bytes) {
        return fail(Errc::unauthentic,
                    "an encrypted frame of " + std::to_string(sealed.size()) + " bytes is too short or too long");
    }
    Bytes plain(sealed.size() - overhead_bytes);
    if (!decrypt_frame(*keys_, sealed, plain)) {
        return fail(Errc::unauthentic,
                    "a frame failed authentication: it was modified, replayed, reordered or truncated");
    }
    ++keys_->received_frames;
    count_use(*keys_, keys_->receive, keys_->receive_use, plain.size());
    keys_->broken = false;
    return plain;
}

}  // namespace loyal::crypto
