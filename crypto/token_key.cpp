#include "crypto/token_key.h"

#include <strings.h>

#include <atomic>
#include <mutex>
#include <optional>
#include <utility>

#include "crypto/identity.h"
#include "crypto/pkcs11_session.h"

namespace loyal::crypto {
namespace {

std::atomic<bool> has_pin_prompt = false;

class TokenSigner final : public Signer {
 public:
    explicit TokenSigner(Pkcs11Uri uri) : uri_(std::move(uri)) {}

    // Logs in and finds the key. If `new_label` is not empty, generates the key first.
    [[nodiscard]] Result<void> open(const std::string& new_label, const PassphrasePrompt& prompt);
    [[nodiscard]] const Pkcs11Uri& uri() const { return uri_; }

    [[nodiscard]] Signature sign(ByteView message) const override { return try_sign(message).value_or(Signature()); }
    [[nodiscard]] Result<Signature> try_sign(ByteView message) const override;
    [[nodiscard]] bool may_block() const override { return true; }
    [[nodiscard]] const PublicKey& public_key() const override { return public_key_; }

 private:
    [[nodiscard]] Result<Passphrase> read_pin(const PassphrasePrompt& prompt) const;
    [[nodiscard]] Result<Passphrase> obtain_pin(const PassphrasePrompt& prompt) const;
    [[nodiscard]] Result<void> generate(const std::string& label);
    [[nodiscard]] Result<void> reconnect() const;
    [[nodiscard]] Result<Signature> sign_in_session(ByteView message) const;

    Pkcs11Uri uri_;
    std::optional<Passphrase> pin_;
    PublicKey public_key_;

    mutable std::mutex mutex_;                        // Guards the members below once open() has returned.
    mutable std::unique_ptr<Pkcs11Session> session_;  // Null after the token has failed.
    mutable CK_OBJECT_HANDLE private_key_ = CK_INVALID_HANDLE;
    mutable std::optional<Error> rejected_pin_;
};

Result<Passphrase> TokenSigner::read_pin(const PassphrasePrompt& prompt) const {
    if (const auto value = uri_.pin_value()) {
        return Passphrase(*value);
    }
    if (auto source = uri_.pin_source()) {
        constexpr std::string_view scheme = "file:";
        source->remove_prefix(source->starts_with(scheme) ? scheme.size() : 0);
        return read_passphrase(*source);
    }
    return obtain_passphrase(pin_file_variable, "PIN of " + session_->name(), prompt);
}

// Only a user who has seen the warning may spend the token's last attempt.
Result<Passphrase> TokenSigner::obtain_pin(const PassphrasePrompt& prompt) const {
    bool is_warned = false;
    const PassphrasePrompt warn_and_prompt = [&](const std::string& what) {
        Result<Passphrase> typed = prompt(what + session_->pin_warning());
        is_warned = session_->is_last_attempt() && (typed || typed.error().code != Errc::not_found);
        return typed;
    };
    Result<Passphrase> pin = read_pin(prompt && has_pin_prompt ? warn_and_prompt : prompt);
    if (!is_warned) {
        TRY(session_->check_spare_attempt());
    }
    return pin;
}

Result<void> TokenSigner::generate(const std::string& label) {
    const bool is_taken = TRY(session_->has_private_key({.label = bytes_of(label), .id = std::nullopt}));
    if (is_taken) {
        return fail(Errc::conflict, session_->name() + " already has a key with the label " + label +
                                        "; choose another name, or add \";object=" + label +
                                        "\" to the path of the URI to use that key");
    }
    const Pkcs11KeyName name = TRY(session_->generate_key_pair(bytes_of(label)));
    return uri_.select(name);
}

Result<void> TokenSigner::open(const std::string& new_label, const PassphrasePrompt& prompt) {
    session_ = TRY(Pkcs11Session::open(uri_, !new_label.empty()));
    if (session_->needs_pin()) {
        pin_ = TRY(obtain_pin(prompt));
    }
    uri_.remove_pin_value();
    TRY(session_->log_in(pin_));
    if (!new_label.empty()) {
        TRY(generate(new_label));
    }
    const Pkcs11KeyPair pair = TRY(session_->find_key_pair(uri_.key_name()));
    private_key_ = pair.private_key;
    public_key_ = pair.public_key;
    return {};
}

Result<void> TokenSigner::reconnect() const {
    if (rejected_pin_) {
        return std::unexpected(*rejected_pin_);
    }
    auto session = TRY(Pkcs11Session::open(uri_, false));
    if (pin_) {
        TRY(session->check_spare_attempt());
    }
    if (const Result<void> logged_in = session->log_in(pin_); !logged_in) {
        if (logged_in.error().code == Errc::permission) {
            rejected_pin_ = logged_in.error();
        }
        return std::unexpected(logged_in.error());
    }
    const Pkcs11KeyPair pair = TRY(session->find_key_pair(uri_.key_name()));
    private_key_ = pair.private_key;
    session_ = std::move(session);
    return {};
}

// The replicas ignore a request with a bad signature, so without this check the caller would see only a timeout.
Result<Signature> TokenSigner::sign_in_session(ByteView message) const {
    const Signature signature = TRY(session_->sign(private_key_, message));
    if (!Ed25519Verifier().verify(public_key_, message, signature)) {
        return fail(Errc::unauthentic, session_->name() +
                                           " returned a signature that does not match the public key; check that the "
                                           "key has not been replaced");
    }
    return signature;
}

Result<Signature> TokenSigner::try_sign(ByteView message) const {
    const std::lock_guard lock(mutex_);
    if (session_) {
        Result<Signature> signature = sign_in_session(message);
        if (signature || signature.error().code != Errc::unavailable) {
            return signature;
        }
        session_.reset();
    }
    TRY(reconnect());
    return sign_in_session(message);
}

Result<TokenKey> token_key_of(Pkcs11Uri uri, const std::string& new_label, const PassphrasePrompt& prompt) {
    initialize();
    const auto signer = std::make_shared<TokenSigner>(std::move(uri));
    TRY(signer->open(new_label, prompt));
    std::string text = TRY(signer->uri().text());
    return TokenKey{signer, std::move(text)};
}

}  // namespace

bool is_token_uri(std::string_view text) {
    constexpr std::string_view scheme = "pkcs11:";
    return text.size() >= scheme.size() && ::strncasecmp(text.data(), scheme.data(), scheme.size()) == 0;
}

void declare_pin_prompt() {
    has_pin_prompt = true;
}

Result<TokenKey> open_token_key(const std::string& uri, const PassphrasePrompt& prompt) {
    Pkcs11Uri parsed = TRY(Pkcs11Uri::parse(uri));
    return token_key_of(std::move(parsed), "", prompt);
}

Result<TokenKey> provide_token_key(const std::string& uri, const std::string& label, const PassphrasePrompt& prompt) {
    Pkcs11Uri parsed = TRY(Pkcs11Uri::parse(uri));
    const Pkcs11KeyName name = parsed.key_name();
    return token_key_of(std::move(parsed), name.label || name.id ? "" : label, prompt);
}

}  // namespace loyal::crypto
