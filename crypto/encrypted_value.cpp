#include "crypto/encrypted_value.h"

#include <sodium.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "base/safe_text.h"
#include "crypto/canonical.h"
#include "crypto/identity_secret.h"
#include "crypto/random.h"

namespace loyal::crypto {

namespace {

constexpr std::uint8_t value_version = 1;
constexpr std::size_t cluster_hint_at = encrypted_value_marker.size() + 1, cluster_hint_bytes = 4;
constexpr std::size_t key_id_at = cluster_hint_at + cluster_hint_bytes;
constexpr std::size_t value_nonce_at = key_id_at + sizeof(EncryptionKeyId);
constexpr std::size_t ciphertext_at = value_nonce_at + crypto_aead_xchacha20poly1305_ietf_NPUBBYTES;
static_assert(ciphertext_at + crypto_aead_xchacha20poly1305_ietf_ABYTES == encrypted_value_overhead_bytes);
static_assert(Keyring::secret_bytes == crypto_aead_xchacha20poly1305_ietf_KEYBYTES);

Bytes associated_data_of(ByteView stored, const Digest& cluster, ByteView key, ValueOf kind) {
    const std::string_view suffix = kind == ValueOf::lock ? "lock" : "";
    return CanonicalWriter().raw(stored.first(value_nonce_at)).digest(cluster).sized(key).raw(view_of(suffix)).take();
}

// Returns the subject of an error message about the value of `key`.
std::string value_named(ByteView key, ValueOf kind) {
    constexpr std::size_t shown_bytes_max = 200;
    return (kind == ValueOf::lock ? "a value of the lock " : "the value of ") +
           quoted_key(text_of(key).substr(0, shown_bytes_max)) + (key.size() > shown_bytes_max ? "..." : "");
}

std::unexpected<Error> not_covered(const Keyring& keyring, ByteView key, ValueOf kind) {
    return fail(Errc::not_found,
                value_named(key, kind) + " is encrypted, but " +
                    (keyring.keys().empty() ? "no keyring was given" : "the keyring does not list its prefix") +
                    "; use its keyring (--keyring), or read the ciphertext (--raw-values)");
}

}  // namespace

bool has_encrypted_value_marker(ByteView stored) {
    return text_of(stored).starts_with(text_of(encrypted_value_marker));
}

std::optional<EncryptionKeyId> encryption_key_of(ByteView stored) {
    if (!has_encrypted_value_marker(stored) || stored.size() < encrypted_value_overhead_bytes ||
        stored[encrypted_value_marker.size()] != value_version) {
        return std::nullopt;
    }
    EncryptionKeyId id;
    std::copy_n(stored.data() + key_id_at, id.bytes.size(), id.bytes.begin());
    return id;
}

Result<void> check_plain_value(const Keyring& keyring, ByteView key, ByteView value, ValueOf kind) {
    const std::size_t bytes_max = (kind == ValueOf::lock ? limits::lock_value_bytes_max : limits::value_bytes_max) -
                                  encrypted_value_overhead_bytes;
    if (is_undecryptable_placeholder(value)) {
        return fail(Errc::invalid_argument,
                    value_named(key, kind) +
                        " is the placeholder for a value that could not be decrypted; read the original with its "
                        "keyring, or copy it with --raw-values");
    }
    const bool is_encrypted = keyring.covers(key);
    TRY(is_encrypted && (kind == ValueOf::key || !value.empty()) ? keyring.check_active() : Result<void>());
    if (is_encrypted && value.size() > bytes_max) {
        return fail(Errc::invalid_argument, value_named(key, kind) + " is " + std::to_string(value.size()) +
                                                " bytes long, but the limit for an encrypted value is " +
                                                std::to_string(bytes_max) + " bytes; use a smaller one");
    }
    if (!is_encrypted && has_encrypted_value_marker(value)) {
        return fail(Errc::invalid_argument,
                    value_named(key, kind) +
                        " starts with the marker of encrypted values, so readers would try to decrypt it; to copy "
                        "ciphertext unchanged, use --raw-values");
    }
    return {};
}

Result<void> encrypt_value(const Keyring& keyring, ByteView key, Bytes& value, ValueOf kind) {
    TRY(check_plain_value(keyring, key, value, kind));
    if (!keyring.covers(key) || (kind == ValueOf::lock && value.empty())) {
        return {};
    }
    const Keyring::Key* active = keyring.find(keyring.active());
    LOYAL_ASSERT(active != nullptr && !keyring.clusters().empty(), "a keyring in use has an active key and a cluster");
    CanonicalWriter header(value.size() + encrypted_value_overhead_bytes);
    header.raw(encrypted_value_marker).number(value_version);
    header.raw(keyring.cluster().view().first(cluster_hint_bytes)).raw(active->id.bytes);
    Bytes stored = header.take();
    stored.resize(value.size() + encrypted_value_overhead_bytes);
    fill_random({stored.data() + value_nonce_at, ciphertext_at - value_nonce_at});
    const Bytes associated = associated_data_of(stored, keyring.cluster(), key, kind);
    crypto_aead_xchacha20poly1305_ietf_encrypt(stored.data() + ciphertext_at, nullptr, value.data(), value.size(),
                                               associated.data(), associated.size(), nullptr,
                                               stored.data() + value_nonce_at, active->secret->data());
    value = std::move(stored);
    return {};
}

Result<void> decrypt_value(const Keyring& keyring, ByteView key, Bytes& value, ValueOf kind) {
    const bool has_marker = has_encrypted_value_marker(value);
    if (!keyring.covers(key)) {
        return has_marker ? Result<void>(not_covered(keyring, key, kind)) : Result<void>();
    }
    if (!has_marker && kind == ValueOf::lock) {
        if (value.empty()) {
            return {};
        }
        return fail(Errc::unauthentic, value_named(key, kind) +
                                           " is plaintext under an encrypted prefix; restart the client that published "
                                           "it with the keyring, or read it with --raw-values");
    }
    if (!has_marker) {
        return fail(Errc::unauthentic,
                    value_named(key, kind) +
                        " is plaintext under an encrypted prefix, so it was written without the keyring; overwrite it, "
                        "or inspect it with --raw-values and run `loyal keyring reencrypt --plaintext`");
    }
    const std::optional<EncryptionKeyId> id = encryption_key_of(value);
    if (!id) {
        return fail(Errc::unauthentic, value_named(key, kind) +
                                           " has a truncated or unknown encryption header; upgrade this client if a "
                                           "later release wrote it, and otherwise overwrite it");
    }
    const Keyring::Key* found = keyring.find(*id);
    if (found == nullptr) {
        return fail(Errc::not_found, value_named(key, kind) + " is encrypted with key " + id->hex() +
                                         ", which is not in the keyring; use a keyring that has this key");
    }
    const ByteView hint = ByteView(value).subspan(cluster_hint_at, cluster_hint_bytes);
    bool is_known_cluster = false;
    Bytes plain(value.size() - encrypted_value_overhead_bytes);
    for (const Digest& cluster : keyring.clusters()) {
        if (!std::equal(hint.begin(), hint.end(), cluster.bytes.begin())) {
            continue;
        }
        is_known_cluster = true;
        const Bytes associated = associated_data_of(value, cluster, key, kind);
        if (crypto_aead_xchacha20poly1305_ietf_decrypt(
                plain.data(), nullptr, nullptr, value.data() + ciphertext_at, value.size() - ciphertext_at,
                associated.data(), associated.size(), value.data() + value_nonce_at, found->secret->data()) == 0) {
            value = std::move(plain);
            return {};
        }
    }
    if (!is_known_cluster) {
        return fail(Errc::not_found, value_named(key, kind) + " was encrypted for cluster " + to_hex(hint) +
                                         ", which the keyring does not list; use that cluster's keyring");
    }
    const char* remedy = kind == ValueOf::lock
                             ? "inspect it with `loyal elect --query --raw-values -w json`"
                             : "find its author with `loyal history --raw-values --authors`, and overwrite it";
    return fail(
        Errc::unauthentic,
        value_named(key, kind) + " failed authentication: it was modified, or copied from another key; " + remedy);
}

}  // namespace loyal::crypto
