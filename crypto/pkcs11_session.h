// Pkcs11Session is a session with one PKCS#11 token, and wraps the calls that Ed25519 keys need. This header is private
// to crypto/. The class is not thread-safe.
//
// If the token rejects the PIN or its user declines a request, the error is Errc::permission. Any other failure of the
// token is Errc::unavailable, and a new session may succeed.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "crypto/p11_kit.h"
#include "crypto/passphrase.h"
#include "crypto/signature.h"

namespace loyal::crypto {

struct Pkcs11KeyPair {
    CK_OBJECT_HANDLE private_key = CK_INVALID_HANDLE;
    PublicKey public_key;
};

class Pkcs11Session {
 public:
    // Fails unless exactly one token matches `uri`, so that a PIN is never tried on the wrong token.
    [[nodiscard]] static Result<std::unique_ptr<Pkcs11Session>> open(const Pkcs11Uri& uri, bool writable);
    ~Pkcs11Session();
    Pkcs11Session(const Pkcs11Session&) = delete;
    Pkcs11Session& operator=(const Pkcs11Session&) = delete;

    [[nodiscard]] std::string name() const { return "token \"" + token_.label + "\""; }  // For messages.
    // Returns false if the token needs no login, or reads the PIN from its own keypad.
    [[nodiscard]] bool needs_pin() const;
    // The next two functions describe the token as it was when the session was opened.
    [[nodiscard]] bool is_last_attempt() const;
    // Returns the text to append to a prompt for the PIN, which is empty unless a wrong PIN was tried.
    [[nodiscard]] std::string pin_warning() const;
    // Fails with Errc::permission if one more wrong PIN would lock the token now. Call it before log_in(), unless the
    // user has typed the PIN after a warning.
    [[nodiscard]] Result<void> check_spare_attempt() const;
    [[nodiscard]] Result<void> log_in(const std::optional<Passphrase>& pin);

    [[nodiscard]] Result<bool> has_private_key(const Pkcs11KeyName& key);
    // Fails with Errc::not_found if no Ed25519 key matches, and with Errc::invalid_argument if several do.
    [[nodiscard]] Result<Pkcs11KeyPair> find_key_pair(const Pkcs11KeyName& key);
    // Generates a key that is stored in the token, can sign, and cannot be extracted. Returns the label and ID that the
    // token gave it.
    [[nodiscard]] Result<Pkcs11KeyName> generate_key_pair(const Bytes& label);
    [[nodiscard]] Result<Signature> sign(CK_OBJECT_HANDLE private_key, ByteView message);

 private:
    explicit Pkcs11Session(Pkcs11Token token) : token_(std::move(token)) {}
    [[nodiscard]] Result<void> check(CK_RV code, const char* action) const;
    [[nodiscard]] Result<std::vector<CK_OBJECT_HANDLE>> find_objects(CK_OBJECT_CLASS kind, Pkcs11KeyName key);
    // Returns at most two Ed25519 keys, which is enough to detect an ambiguous name.
    [[nodiscard]] Result<std::vector<CK_OBJECT_HANDLE>> find_keys(CK_OBJECT_CLASS kind, const Pkcs11KeyName& key);
    [[nodiscard]] Result<Bytes> read_attribute(CK_OBJECT_HANDLE object, CK_ATTRIBUTE_TYPE type);
    [[nodiscard]] Result<Bytes> new_id_for(const Bytes& label);
    [[nodiscard]] Result<PublicKey> public_key_of(CK_OBJECT_HANDLE private_key);

    Pkcs11Token token_;
    CK_SESSION_HANDLE handle_ = CK_INVALID_HANDLE;
};

}  // namespace loyal::crypto
