#include "crypto/pkcs11_session.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <mutex>
#include <utility>

#include "base/whitespace.h"
#include "crypto/identity.h"
#include "crypto/random.h"

namespace loyal::crypto {
namespace {

constexpr std::size_t pkcs11_attribute_bytes_max = 1024;
constexpr std::size_t pkcs11_matches_max = 4096;

template <class T>
CK_ATTRIBUTE attribute_of(CK_ATTRIBUTE_TYPE type, T& content) {
    return {type, &content, sizeof content};
}

// The attributes point into `key`.
void add_key_name(std::vector<CK_ATTRIBUTE>& attributes, Pkcs11KeyName& key) {
    if (key.label) {
        attributes.push_back({CKA_LABEL, key.label->data(), key.label->size()});
    }
    if (key.id) {
        attributes.push_back({CKA_ID, key.id->data(), key.id->size()});
    }
}

bool is_pkcs11_refusal(CK_RV code) {
    constexpr std::array refusals{CKR_PIN_INCORRECT, CKR_PIN_INVALID,       CKR_PIN_LEN_RANGE,    CKR_PIN_EXPIRED,
                                  CKR_PIN_LOCKED,    CKR_FUNCTION_CANCELED, CKR_FUNCTION_REJECTED};
    return std::ranges::contains(refusals, code);
}

bool is_final_pin_try(CK_FLAGS flags) {
    return (flags & CKF_USER_PIN_FINAL_TRY) != 0 && (flags & CKF_USER_PIN_LOCKED) == 0;
}

// The PINs that tokens have rejected. A token locks itself after a few wrong PINs, so a program that keeps reopening
// its key, such as `loyal shell`, must not repeat one. Thread-safe.
class WrongPins {
 public:
    void add(const Pkcs11Token& token, const Passphrase& pin) {
        const std::lock_guard lock(mutex_);
        rejected_.emplace_back(token, Passphrase(pin.text()));
    }
    [[nodiscard]] bool contains(const Pkcs11Token& token, const Passphrase& pin) {
        const std::lock_guard lock(mutex_);
        return std::ranges::any_of(rejected_, [&](const auto& each) {
            return each.first.slot == token.slot && each.first.label == token.label && each.second.text() == pin.text();
        });
    }

 private:
    std::mutex mutex_;
    std::vector<std::pair<Pkcs11Token, Passphrase>> rejected_;
};

}  // namespace

Result<std::unique_ptr<Pkcs11Session>> Pkcs11Session::open(const Pkcs11Uri& uri, bool writable) {
    std::vector<Pkcs11Token> tokens = TRY(uri.find_tokens());
    if (tokens.empty()) {
        return fail(Errc::unavailable,
                    "no PKCS#11 token matches the URI; check that the token is connected, and that its module is "
                    "registered with p11-kit or named by module-path in the URI");
    }
    if (tokens.size() > 1) {
        return fail(Errc::invalid_argument, "several PKCS#11 tokens match the URI, such as \"" + tokens[0].label +
                                                "\" and \"" + tokens[1].label +
                                                "\"; select one with the attribute token or serial");
    }
    std::unique_ptr<Pkcs11Session> session(new Pkcs11Session(std::move(tokens.front())));
    const CK_FLAGS flags = CKF_SERIAL_SESSION | (writable ? CKF_RW_SESSION : 0);
    CK_SESSION_HANDLE handle = CK_INVALID_HANDLE;
    TRY(session->check(session->token_.module->C_OpenSession(session->token_.slot, flags, nullptr, nullptr, &handle),
                       "open a session"));
    session->handle_ = handle;
    return session;
}

Pkcs11Session::~Pkcs11Session() {
    if (handle_ != CK_INVALID_HANDLE && !are_pkcs11_modules_gone()) {
        token_.module->C_CloseSession(handle_);
    }
}

Result<void> Pkcs11Session::check(CK_RV code, const char* action) const {
    if (code == CKR_OK) {
        return {};
    }
    return fail(is_pkcs11_refusal(code) ? Errc::permission : Errc::unavailable,
                name() + " failed to " + action + ": " + pkcs11_error_text(code));
}

bool Pkcs11Session::needs_pin() const {
    return (token_.flags & CKF_LOGIN_REQUIRED) != 0 && (token_.flags & CKF_PROTECTED_AUTHENTICATION_PATH) == 0;
}

bool Pkcs11Session::is_last_attempt() const {
    return is_final_pin_try(token_.flags);
}

std::string Pkcs11Session::pin_warning() const {
    if (is_last_attempt()) {
        return " (last attempt: a wrong PIN locks the token)";
    }
    return (token_.flags & CKF_USER_PIN_COUNT_LOW) != 0 ? " (a wrong PIN was tried since the last login)" : "";
}

// Reads the flags again, because another process may have used up an attempt since the session was opened.
Result<void> Pkcs11Session::check_spare_attempt() const {
    CK_TOKEN_INFO info{};
    TRY(check(token_.module->C_GetTokenInfo(token_.slot, &info), "report its status"));
    if (is_final_pin_try(info.flags)) {
        return fail(Errc::permission,
                    name() +
                        " locks itself after one more wrong PIN, so no PIN was tried; correct any outdated PIN file, "
                        "and then log in once with the token's own tool, or by typing the PIN at the prompt of "
                        "`loyal`, without LOYAL_PIN_FILE, pin-source or pin-value");
    }
    return {};
}

Result<void> Pkcs11Session::log_in(const std::optional<Passphrase>& pin) {
    if ((token_.flags & CKF_LOGIN_REQUIRED) == 0) {
        return {};
    }
    const ByteView text = pin ? view_of(pin->text()) : ByteView();
    static WrongPins wrong_pins;
    if (pin && wrong_pins.contains(token_, *pin)) {
        return fail(Errc::permission, name() + " has already rejected this PIN, so it was not tried again");
    }
    const CK_RV code = token_.module->C_Login(handle_, CKU_USER, const_cast<CK_UTF8CHAR*>(text.data()), text.size());
    if (pin && code == CKR_PIN_INCORRECT) {
        wrong_pins.add(token_, *pin);
        // The trimmed PIN is not tried, because a wrong guess would cost another attempt.
        if (without_outer_whitespace(pin->text()) != pin->text()) {
            return fail(Errc::permission, name() + " failed to log in: " + pkcs11_error_text(code) +
                                              "; remove the blanks or the byte order mark around the PIN");
        }
    }
    // All sessions of a process with one token share their login.
    return check(code == CKR_USER_ALREADY_LOGGED_IN ? CKR_OK : code, "log in");
}

Result<std::vector<CK_OBJECT_HANDLE>> Pkcs11Session::find_objects(CK_OBJECT_CLASS kind, Pkcs11KeyName key) {
    std::vector attributes{attribute_of(CKA_CLASS, kind)};
    add_key_name(attributes, key);
    TRY(check(token_.module->C_FindObjectsInit(handle_, attributes.data(), attributes.size()), "search for a key"));
    std::vector<CK_OBJECT_HANDLE> found;
    CK_RV code = CKR_OK;
    while (found.size() <= pkcs11_matches_max) {
        std::array<CK_OBJECT_HANDLE, 64> batch{};
        CK_ULONG batch_size = 0;
        code = token_.module->C_FindObjects(handle_, batch.data(), batch.size(), &batch_size);
        if (code != CKR_OK || batch_size == 0) {
            break;
        }
        std::copy_n(batch.begin(), std::min<std::size_t>(batch_size, batch.size()), std::back_inserter(found));
    }
    token_.module->C_FindObjectsFinal(handle_);
    TRY(check(code, "search for a key"));
    if (found.size() > pkcs11_matches_max) {
        return fail(Errc::invalid_argument,
                    name() + " has too many keys that match the URI; select one with the attribute object or id");
    }
    return found;
}

// The type is checked after the search, because a YubiHSM 2 rejects CKK_EC_EDWARDS as a search filter.
Result<std::vector<CK_OBJECT_HANDLE>> Pkcs11Session::find_keys(CK_OBJECT_CLASS kind, const Pkcs11KeyName& key) {
    const auto objects = TRY(find_objects(kind, key));
    std::vector<CK_OBJECT_HANDLE> found;
    for (std::size_t at = 0; at < objects.size() && found.size() < 2; ++at) {
        CK_KEY_TYPE type = CK_UNAVAILABLE_INFORMATION;
        CK_ATTRIBUTE attribute = attribute_of(CKA_KEY_TYPE, type);
        const CK_RV code = token_.module->C_GetAttributeValue(handle_, objects[at], &attribute, 1);
        if (code == CKR_ATTRIBUTE_TYPE_INVALID || code == CKR_OBJECT_HANDLE_INVALID) {
            continue;  // The object has no type, or was deleted after the search.
        }
        TRY(check(code, "read the type of a key"));
        if (type == CKK_EC_EDWARDS) {
            found.push_back(objects[at]);
        }
    }
    return found;
}

Result<Bytes> Pkcs11Session::read_attribute(CK_OBJECT_HANDLE object, CK_ATTRIBUTE_TYPE type) {
    Bytes content(pkcs11_attribute_bytes_max);
    CK_ATTRIBUTE attribute{type, content.data(), content.size()};
    TRY(check(token_.module->C_GetAttributeValue(handle_, object, &attribute, 1), "read an attribute of the key"));
    content.resize(std::min<std::size_t>(attribute.ulValueLen, content.size()));
    return content;
}

Result<bool> Pkcs11Session::has_private_key(const Pkcs11KeyName& key) {
    return find_keys(CKO_PRIVATE_KEY, key).transform([](const auto& found) { return !found.empty(); });
}

// By convention, the two halves of a key pair have the same ID, or else the same label.
Result<PublicKey> Pkcs11Session::public_key_of(CK_OBJECT_HANDLE private_key) {
    Pkcs11KeyName shared;
    shared.id = TRY(read_attribute(private_key, CKA_ID));
    if (shared.id->empty()) {
        shared.label = TRY(read_attribute(private_key, CKA_LABEL));
    }
    const auto found = TRY(find_keys(CKO_PUBLIC_KEY, shared));
    if (found.size() != 1) {
        return fail(Errc::invalid_argument,
                    name() + " must hold exactly one public key with the same ID as the private key");
    }
    const Bytes stored = TRY(read_attribute(found.front(), CKA_EC_POINT));
    PublicKey key;
    // Some tokens wrap the point in a DER octet string, and others do not.
    const bool is_wrapped = stored.size() == key.bytes.size() + 2 && stored[0] == 0x04 && stored[1] == key.bytes.size();
    const ByteView point = ByteView(stored).subspan(is_wrapped ? 2 : 0);
    std::copy_n(point.begin(), std::min(point.size(), key.bytes.size()), key.bytes.begin());
    if (point.size() != key.bytes.size() || !is_valid_public_key(key)) {
        return fail(Errc::invalid_argument, "the key in " + name() + " is not an Ed25519 key; select another key");
    }
    return key;
}

Result<Pkcs11KeyPair> Pkcs11Session::find_key_pair(const Pkcs11KeyName& key) {
    const auto found = TRY(find_keys(CKO_PRIVATE_KEY, key));
    if (found.empty()) {
        return fail(Errc::not_found,
                    name() + " has no Ed25519 key that matches the attributes object and id of the URI");
    }
    if (found.size() > 1) {
        return fail(Errc::invalid_argument,
                    name() + " has several keys that match the URI; select one with the attribute object or id");
    }
    const PublicKey public_key = TRY(public_key_of(found.front()));
    return Pkcs11KeyPair{found.front(), public_key};
}

// The ID repeats the label, because a NetHSM stores one value for both. On other tokens, a key of any type or a
// leftover public key may have that ID already.
Result<Bytes> Pkcs11Session::new_id_for(const Bytes& label) {
    for (const CK_OBJECT_CLASS kind : {CKO_PRIVATE_KEY, CKO_PUBLIC_KEY}) {
        const auto found = TRY(find_objects(kind, {.label = std::nullopt, .id = label}));
        if (!found.empty()) {
            Bytes id(16);
            fill_random(id);
            return id;
        }
    }
    return label;
}

Result<Pkcs11KeyName> Pkcs11Session::generate_key_pair(const Bytes& label) {
    Pkcs11KeyName key{label, std::nullopt};
    key.id = TRY(new_id_for(label));
    CK_OBJECT_HANDLE public_key = CK_INVALID_HANDLE, private_key = CK_INVALID_HANDLE;
    const auto generate = [&](Bytes curve) {
        CK_BBOOL yes = CK_TRUE, no = CK_FALSE;
        std::vector of_public{attribute_of(CKA_TOKEN, yes), attribute_of(CKA_PRIVATE, no),
                              attribute_of(CKA_VERIFY, yes), CK_ATTRIBUTE{CKA_EC_PARAMS, curve.data(), curve.size()}};
        std::vector of_private{attribute_of(CKA_TOKEN, yes), attribute_of(CKA_PRIVATE, yes),
                               attribute_of(CKA_SIGN, yes), attribute_of(CKA_SENSITIVE, yes),
                               attribute_of(CKA_EXTRACTABLE, no)};
        add_key_name(of_public, key);
        add_key_name(of_private, key);
        CK_MECHANISM mechanism{CKM_EC_EDWARDS_KEY_PAIR_GEN, nullptr, 0};
        return token_.module->C_GenerateKeyPair(handle_, &mechanism, of_public.data(), of_public.size(),
                                                of_private.data(), of_private.size(), &public_key, &private_key);
    };
    // PKCS#11 has two DER encodings of the curve. A NetHSM accepts only the OID, and a YubiHSM 2 only the name.
    CK_RV code = generate(Bytes{0x06, 0x03, 0x2B, 0x65, 0x70});  // 1.3.101.112 (RFC 8410)
    if (code == CKR_CURVE_NOT_SUPPORTED || code == CKR_DOMAIN_PARAMS_INVALID || code == CKR_ATTRIBUTE_VALUE_INVALID ||
        code == CKR_TEMPLATE_INCONSISTENT) {
        code = generate(bytes_of("\023\014edwards25519"));  // A PrintableString of 12 bytes.
    }
    TRY(check(code, "generate an Ed25519 key"));
    key.label = TRY(read_attribute(private_key, CKA_LABEL));
    key.id = TRY(read_attribute(private_key, CKA_ID));
    if (key.id->empty()) {
        key.id.reset();
    }
    return key;
}

Result<Signature> Pkcs11Session::sign(CK_OBJECT_HANDLE private_key, ByteView message) {
    CK_MECHANISM mechanism{CKM_EDDSA, nullptr, 0};
    TRY(check(token_.module->C_SignInit(handle_, &mechanism, private_key), "sign"));
    Signature signature;
    CK_ULONG size = signature.bytes.size();
    TRY(check(token_.module->C_Sign(handle_, const_cast<CK_BYTE*>(message.data()), message.size(),
                                    signature.bytes.data(), &size),
              "sign"));
    return signature;
}

}  // namespace loyal::crypto
