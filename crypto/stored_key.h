// A key file in any of its three forms: it holds the private key, holds it encrypted with a passphrase, or refers to a
// key in a PKCS#11 token. Only a client key can have the last two forms. The name and the public key can be read from
// all of them without a passphrase. key_file.cpp describes the format, and crypto/identity.h the file permissions.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <variant>

#include "crypto/encrypted_seed.h"
#include "crypto/identity.h"

namespace loyal::crypto {

struct TokenReference {
    static constexpr std::size_t uri_bytes_max = 2048;
    std::string uri;  // An RFC 7512 URI without a PIN.
};

struct StoredKey {
    std::string kind, name;
    PublicKey public_key;
    std::variant<Identity, EncryptedSeed, TokenReference> secret;
};

// Fails like read_key_file(), except that it accepts all three forms.
[[nodiscard]] Result<StoredKey> read_stored_key(const std::filesystem::path& path);
// Works like write_key_file().
[[nodiscard]] Result<void> write_stored_key(const std::filesystem::path& path, const StoredKey& key);
// Replaces a key file atomically.
[[nodiscard]] Result<void> replace_stored_key(const std::filesystem::path& path, const StoredKey& key);

// The next two functions obtain the passphrase or PIN like load_client_key() (crypto/client_key.h). `path` is the file
// that `key` came from, and appears in prompts and errors.

// Returns the private key itself, which decryption needs. Fails with Errc::invalid_argument if it is in a token.
[[nodiscard]] Result<Identity> unlock_identity(const StoredKey& key, const std::filesystem::path& path,
                                               const PassphrasePrompt& prompt);
// Returns a thread-safe signer. Fails with Errc::invalid_argument if the key is not a client key.
[[nodiscard]] Result<std::shared_ptr<const Signer>> unlock_client_key(const StoredKey& key,
                                                                      const std::filesystem::path& path,
                                                                      const PassphrasePrompt& prompt);

}  // namespace loyal::crypto
