// Prompts for passphrases and PINs on the controlling terminal, without echo. Standard input and output are not used,
// so they may be redirected.
#pragma once

#include <string>

#include "crypto/passphrase.h"

namespace loyal::cli {

// Implements crypto::PassphrasePrompt. Fails with Errc::permission if the user cancels or enters nothing.
[[nodiscard]] Result<crypto::Passphrase> prompt_for_passphrase(const std::string& what);

// Returns a new passphrase for `key_file`: the first line of `file`, or, if `file` is empty, what the user types twice.
[[nodiscard]] Result<crypto::Passphrase> new_passphrase(const std::string& file, const std::string& key_file);

}  // namespace loyal::cli
