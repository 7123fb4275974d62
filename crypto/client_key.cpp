// Turns key files and token URIs into usable keys (client_key.h, stored_key.h).
#include "crypto/client_key.h"

#include "base/whitespace.h"
#include "crypto/identity_secret.h"
#include "crypto/stored_key.h"
#include "crypto/token_key.h"

namespace loyal::crypto {

Result<Identity> unlock_identity(const StoredKey& key, const std::filesystem::path& path,
                                 const PassphrasePrompt& prompt) {
    if (const auto* identity = std::get_if<Identity>(&key.secret)) {
        return KeyFileAccess::from_seed(KeyFileAccess::seed_of(*identity));
    }
    const auto* encrypted = std::get_if<EncryptedSeed>(&key.secret);
    if (encrypted == nullptr) {
        return fail(Errc::invalid_argument, path.string() +
                                                " refers to a key in a PKCS#11 token, which can only sign; this "
                                                "operation needs a key that is stored in its file");
    }
    bool is_from_file = true;
    const PassphrasePrompt note_and_prompt = [&](const std::string& what) {
        is_from_file = false;
        return prompt(what);
    };
    const Passphrase passphrase = TRY(obtain_passphrase(passphrase_file_variable, "passphrase of " + path.string(),
                                                        prompt ? note_and_prompt : prompt));
    Result<Identity> exact = decrypt_seed(*encrypted, key.public_key, passphrase);
    // Whitespace around a passphrase in a file may be part of it, or may have been added by an editor.
    const std::string_view trimmed = without_outer_whitespace(passphrase.text());
    const bool tries_trimmed = !exact && is_from_file && trimmed != passphrase.text();
    Result<Identity> decrypted =
        tries_trimmed ? decrypt_seed(*encrypted, key.public_key, Passphrase(trimmed)) : std::move(exact);
    return std::move(decrypted).transform_error([&](const Error& error) {
        return Error{error.code, "cannot decrypt " + path.string() + ": " + error.message};
    });
}

Result<std::shared_ptr<const Signer>> unlock_client_key(const StoredKey& key, const std::filesystem::path& path,
                                                        const PassphrasePrompt& prompt) {
    if (key.kind != "client") {
        return fail(Errc::invalid_argument, path.string() + " is the key of a " + key.kind + ", not of a client");
    }
    const auto* token = std::get_if<TokenReference>(&key.secret);
    if (token == nullptr) {
        Identity identity = TRY(unlock_identity(key, path, prompt));
        return std::make_shared<const Identity>(std::move(identity));
    }
    TokenKey opened = TRY(open_token_key(token->uri, prompt));
    if (opened.signer->public_key() != key.public_key) {
        return fail(Errc::conflict, "the key in the token is not the key that " + path.string() +
                                        " was created for; connect the right token");
    }
    return std::move(opened.signer);
}

Result<std::shared_ptr<const Signer>> load_client_key(const std::string& source, const PassphrasePrompt& prompt) {
    if (is_token_uri(source)) {
        return open_token_key(source, prompt).transform([](const TokenKey& key) { return key.signer; });
    }
    const StoredKey key = TRY(read_stored_key(source));
    return unlock_client_key(key, source, prompt);
}

}  // namespace loyal::crypto
