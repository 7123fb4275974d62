// Ed25519 keys in a PKCS#11 token, such as an HSM or a smart card, named by RFC 7512 URIs. The private key never leaves
// the token. A URI may contain a PIN, so no error message quotes one. crypto/client_key.h lists the sources of the PIN
// and the errors.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "crypto/passphrase.h"
#include "crypto/signature.h"

namespace loyal::crypto {

struct TokenKey {
    // The signer is thread-safe. It verifies every signature, and logs in again if the token has dropped its session.
    // It never repeats a PIN that the token has rejected, and never spends the token's last attempt.
    std::shared_ptr<const Signer> signer;
    std::string uri;  // Selects this key, and contains no PIN.
};

[[nodiscard]] bool is_token_uri(std::string_view text);

// Declares that this program's PassphrasePrompt prompts a user, who may spend a token's last attempt after a warning.
// The callback of any other program may return a stored PIN, and is treated like a PIN file.
void declare_pin_prompt();

// Logs in to the only token that matches `uri`, and finds the only Ed25519 key there that matches it.
[[nodiscard]] Result<TokenKey> open_token_key(const std::string& uri, const PassphrasePrompt& prompt);
// If `uri` has the attribute `object` or `id`, opens that key. Otherwise generates a key with this label that cannot be
// extracted from the token, and fails with Errc::conflict if the label is taken.
[[nodiscard]] Result<TokenKey> provide_token_key(const std::string& uri, const std::string& label,
                                                 const PassphrasePrompt& prompt);

}  // namespace loyal::crypto
