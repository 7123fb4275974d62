// Loads a client's key from a key file or from a PKCS#11 token (docs/operate/keys.md).
#pragma once

#include <memory>
#include <string>

#include "crypto/passphrase.h"
#include "crypto/signature.h"

namespace loyal::crypto {

// Returns a thread-safe signer. `source` is the path of a key file, or an RFC 7512 URI that starts with "pkcs11:".
//
// The passphrase of a protected key file comes from the file that LOYAL_PASSPHRASE_FILE names, or else from `prompt`.
// The PIN of a token comes from the URI, from the file that LOYAL_PIN_FILE names, or else from `prompt`. The errors
// include:
// - Errc::not_found: the file or the token's key does not exist.
// - Errc::permission: the passphrase or PIN is missing or wrong, or other users can access the file.
// - Errc::unavailable: the token is not connected, or has failed.
// - Errc::invalid_argument: the URI is malformed or ambiguous, or the key is not a client key.
[[nodiscard]] Result<std::shared_ptr<const Signer>> load_client_key(const std::string& source,
                                                                    const PassphrasePrompt& prompt = {});

}  // namespace loyal::crypto
