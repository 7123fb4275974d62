#include "cli/terminal/unlocked_keys.h"

#include <functional>
#include <map>
#include <mutex>

#include "cli/terminal/passphrase_prompt.h"
#include "crypto/client_key.h"
#include "crypto/stored_key.h"
#include "crypto/token_key.h"

namespace loyal::cli {
namespace {

using SharedSigner = std::shared_ptr<const crypto::Signer>;

Result<SharedSigner> unlock_once(const std::string& name, const std::function<Result<SharedSigner>()>& unlock) {
    static std::mutex mutex;
    static std::map<std::string, SharedSigner> unlocked;
    const std::lock_guard lock(mutex);
    SharedSigner& signer = unlocked[name];
    if (!signer) {
        signer = TRY(unlock());
    }
    return signer;
}

}  // namespace

// A file is read every time, because it may have been replaced by another key.
Result<SharedSigner> unlocked_key(const std::filesystem::path& key) {
    if (crypto::is_token_uri(key.native())) {
        return unlock_once(key.native(), [&] { return crypto::load_client_key(key.native(), prompt_for_passphrase); });
    }
    const crypto::StoredKey stored = TRY(crypto::read_stored_key(key));
    return unlock_once(stored.kind + " " + to_hex(stored.public_key.bytes),
                       [&] { return crypto::unlock_client_key(stored, key, prompt_for_passphrase); });
}

Result<crypto::Identity> decryption_key(const std::filesystem::path& key) {
    const Error in_token{Errc::invalid_argument,
                         "the key is in a PKCS#11 token, so it can only sign, not decrypt; the data must be encrypted "
                         "to a key that is stored in a file, with or without a passphrase"};
    if (crypto::is_token_uri(key.native())) {
        return std::unexpected(in_token);
    }
    const crypto::StoredKey stored = TRY(crypto::read_stored_key(key));
    if (std::holds_alternative<crypto::TokenReference>(stored.secret)) {
        return std::unexpected(in_token);
    }
    return crypto::unlock_identity(stored, key, prompt_for_passphrase);
}

Result<crypto::PublicKey> public_key_in(const std::filesystem::path& key) {
    if (crypto::is_token_uri(key.native())) {
        return unlocked_key(key).transform([](const SharedSigner& signer) { return signer->public_key(); });
    }
    return crypto::read_stored_key(key).transform([](const crypto::StoredKey& stored) { return stored.public_key; });
}

}  // namespace loyal::cli
