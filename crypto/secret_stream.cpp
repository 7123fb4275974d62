#include "crypto/secret_stream.h"

#include <sodium.h>

#include <algorithm>

#include "crypto/identity_secret.h"
#include "crypto/random.h"

namespace loyal::crypto {
namespace {

using StreamState = crypto_secretstream_xchacha20poly1305_state;

static_assert(StreamKey::key_bytes == crypto_secretstream_xchacha20poly1305_KEYBYTES);
static_assert(StreamKey::key_bytes == crypto_secretbox_KEYBYTES);
static_assert(sizeof(StreamHeader) == crypto_secretstream_xchacha20poly1305_HEADERBYTES);
static_assert(stream_chunk_overhead_bytes == crypto_secretstream_xchacha20poly1305_ABYTES);

constexpr std::size_t record_nonce_bytes = crypto_secretbox_NONCEBYTES;
constexpr std::size_t encrypted_record_overhead_bytes = record_nonce_bytes + crypto_secretbox_MACBYTES;

StreamState* stream_state_in(SecretBytes& bytes) {
    return reinterpret_cast<StreamState*>(bytes.data());
}

std::uint8_t stream_tag(bool is_last) {
    return is_last ? crypto_secretstream_xchacha20poly1305_TAG_FINAL
                   : crypto_secretstream_xchacha20poly1305_TAG_MESSAGE;
}

// libsodium must not be given a null pointer, which an empty view or vector may have.
const std::uint8_t* sodium_input(ByteView bytes) {
    static constexpr std::uint8_t nothing = 0;
    return bytes.empty() ? &nothing : bytes.data();
}
Bytes sodium_output(std::size_t size) {
    Bytes bytes(size + 1);
    bytes.pop_back();
    return bytes;
}

std::unexpected<Error> undecryptable() {
    return fail(Errc::unauthentic, "the encrypted data was modified or truncated");
}

}  // namespace

StreamKey::StreamKey() : bytes_(std::make_shared<SecretBytes>(key_bytes)) {}

StreamKey StreamKey::generate() {
    StreamKey key;
    fill_random(key.bytes_->span());
    return key;
}

Result<Bytes> StreamKey::seal_to(const PublicKey& recipient) const {
    return seal_box(bytes_->span(), recipient);
}

Result<StreamKey> StreamKey::open(ByteView sealed, const Identity& recipient) {
    if (sealed.size() != sealed_bytes) {
        return undecryptable();
    }
    Bytes plain = TRY(open_box(sealed, recipient));
    StreamKey key;
    std::ranges::copy(plain, key.bytes_->data());
    sodium_memzero(plain.data(), plain.size());
    return key;
}

Bytes StreamKey::encrypt_record(ByteView plain) const {
    Bytes encrypted(plain.size() + encrypted_record_overhead_bytes);
    fill_random(std::span(encrypted).first(record_nonce_bytes));
    crypto_secretbox_easy(encrypted.data() + record_nonce_bytes, sodium_input(plain), plain.size(), encrypted.data(),
                          bytes_->data());
    return encrypted;
}

Result<Bytes> StreamKey::decrypt_record(ByteView encrypted) const {
    if (encrypted.size() < encrypted_record_overhead_bytes) {
        return undecryptable();
    }
    Bytes plain = sodium_output(encrypted.size() - encrypted_record_overhead_bytes);
    const ByteView box = encrypted.subspan(record_nonce_bytes);
    if (crypto_secretbox_open_easy(plain.data(), box.data(), box.size(), encrypted.data(), bytes_->data()) != 0) {
        return undecryptable();
    }
    return plain;
}

StreamEncryptor::StreamEncryptor(const StreamKey& key) : state_(std::make_unique<SecretBytes>(sizeof(StreamState))) {
    crypto_secretstream_xchacha20poly1305_init_push(stream_state_in(*state_), header_.data(), key.bytes_->data());
}
StreamEncryptor::~StreamEncryptor() = default;

Bytes StreamEncryptor::encrypt(ByteView plain, ByteView associated, bool is_last) {
    Bytes encrypted(plain.size() + stream_chunk_overhead_bytes);
    crypto_secretstream_xchacha20poly1305_push(stream_state_in(*state_), encrypted.data(), nullptr, sodium_input(plain),
                                               plain.size(), sodium_input(associated), associated.size(),
                                               stream_tag(is_last));
    return encrypted;
}

StreamDecryptor::StreamDecryptor(const StreamKey& key, const StreamHeader& header)
    : state_(std::make_unique<SecretBytes>(sizeof(StreamState))) {
    crypto_secretstream_xchacha20poly1305_init_pull(stream_state_in(*state_), header.data(), key.bytes_->data());
}
StreamDecryptor::~StreamDecryptor() = default;

Result<Bytes> StreamDecryptor::decrypt(ByteView encrypted, ByteView associated, bool is_last) {
    if (encrypted.size() < stream_chunk_overhead_bytes) {
        return undecryptable();
    }
    Bytes plain = sodium_output(encrypted.size() - stream_chunk_overhead_bytes);
    std::uint8_t tag = 0;
    if (crypto_secretstream_xchacha20poly1305_pull(stream_state_in(*state_), plain.data(), nullptr, &tag,
                                                   encrypted.data(), encrypted.size(), sodium_input(associated),
                                                   associated.size()) != 0 ||
        tag != stream_tag(is_last)) {
        return undecryptable();
    }
    return plain;
}

}  // namespace loyal::crypto
