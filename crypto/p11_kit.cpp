#include "crypto/p11_kit.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <map>
#include <mutex>

namespace loyal::crypto {
namespace {

constexpr std::size_t pkcs11_slots_max = 1024;

// The functions of libp11-kit that this file calls.
struct P11Kit {
    void* library = ::dlopen("libp11-kit.so.0", RTLD_NOW | RTLD_LOCAL);
    bool is_complete = library != nullptr;

    template <class Function>
    Function* find(const char* name) {
        void* address = library != nullptr ? ::dlsym(library, name) : nullptr;
        is_complete = is_complete && address != nullptr;
        return reinterpret_cast<Function*>(address);
    }

// NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is the name of a member.
#define P11_KIT_FUNCTION(name) decltype(p11_kit_##name)* name = find<decltype(p11_kit_##name)>("p11_kit_" #name)
    P11_KIT_FUNCTION(message);
    P11_KIT_FUNCTION(strerror);
    P11_KIT_FUNCTION(space_strlen);
    P11_KIT_FUNCTION(module_load);
    P11_KIT_FUNCTION(module_initialize);
    P11_KIT_FUNCTION(module_release);
    P11_KIT_FUNCTION(module_for_name);
    P11_KIT_FUNCTION(modules_load_and_initialize);
    P11_KIT_FUNCTION(uri_new);
    P11_KIT_FUNCTION(uri_free);
    P11_KIT_FUNCTION(uri_parse);
    P11_KIT_FUNCTION(uri_format);
    P11_KIT_FUNCTION(uri_message);
    P11_KIT_FUNCTION(uri_any_unrecognized);
    P11_KIT_FUNCTION(uri_get_attribute);
    P11_KIT_FUNCTION(uri_set_attribute);
    P11_KIT_FUNCTION(uri_get_module_name);
    P11_KIT_FUNCTION(uri_get_module_path);
    P11_KIT_FUNCTION(uri_get_pin_source);
    P11_KIT_FUNCTION(uri_get_pin_value);
    P11_KIT_FUNCTION(uri_set_pin_value);
    P11_KIT_FUNCTION(uri_get_slot_id);
    P11_KIT_FUNCTION(uri_match_module_info);
    P11_KIT_FUNCTION(uri_match_slot_info);
    P11_KIT_FUNCTION(uri_match_token_info);
#undef P11_KIT_FUNCTION
};

const P11Kit& p11_kit() {
    static const P11Kit loaded;
    return loaded;
}

std::atomic<bool> pkcs11_modules_gone{false};

// Exit handlers run in reverse order, so this one runs before the destructors of the modules that are loaded by now.
void notice_exit() {
    (void)std::atexit([] { pkcs11_modules_gone = true; });
}

std::unexpected<Error> p11_kit_failure(const std::string& what) {
    const char* message = p11_kit().message();
    return fail(Errc::unavailable, what + ": " + (message != nullptr ? message : "p11-kit gave no reason"));
}

Result<CK_FUNCTION_LIST*> module_at(const std::string& path) {
    static std::mutex mutex;
    static std::map<std::string, CK_FUNCTION_LIST*> loaded;
    const std::lock_guard lock(mutex);
    if (const auto found = loaded.find(path); found != loaded.end()) {
        return found->second;
    }
    CK_FUNCTION_LIST* module = p11_kit().module_load(path.c_str(), 0);
    if (module == nullptr) {
        return p11_kit_failure("cannot load the PKCS#11 module " + path);
    }
    if (const CK_RV code = p11_kit().module_initialize(module); code != CKR_OK) {
        p11_kit().module_release(module);
        return fail(Errc::unavailable, "cannot initialize the PKCS#11 module " + path + ": " + pkcs11_error_text(code) +
                                           "; check that this user can read the module's configuration");
    }
    notice_exit();
    return loaded[path] = module;
}

// The array ends with a null pointer.
Result<CK_FUNCTION_LIST**> registered_modules() {
    static std::mutex mutex;
    static CK_FUNCTION_LIST** loaded = nullptr;
    const std::lock_guard lock(mutex);
    if (loaded == nullptr) {
        loaded = p11_kit().modules_load_and_initialize(0);
        if (loaded == nullptr) {
            return p11_kit_failure("cannot load the PKCS#11 modules that are registered with p11-kit");
        }
        notice_exit();
    }
    return loaded;
}

std::optional<std::string_view> optional_text(const char* text) {
    return text != nullptr ? std::optional<std::string_view>(text) : std::nullopt;
}

// p11-kit keeps an attribute that it does not know, so a misspelled pin-value would end up in the key file. It also
// takes "?module-name=m;pin-value=1" for one attribute.
bool has_unknown_query_attribute(std::string_view uri) {
    constexpr std::array<std::string_view, 4> known{"module-name=", "module-path=", "pin-source=", "pin-value="};
    for (std::size_t at = uri.find('?'); at != std::string_view::npos; at = uri.find('&', at + 1)) {
        const std::string_view rest = uri.substr(at + 1), attribute = rest.substr(0, rest.find('&'));
        const auto starts = [&](std::string_view name) { return attribute.starts_with(name); };
        if (std::ranges::none_of(known, starts) || attribute.find("pin-value=", 1) != std::string_view::npos) {
            return true;
        }
    }
    return false;
}

}  // namespace

void Pkcs11Uri::Free::operator()(P11KitUri* uri) const {
    p11_kit().uri_free(uri);
}

Result<Pkcs11Uri> Pkcs11Uri::parse(const std::string& text) {
    if (!p11_kit().is_complete) {
        return fail(Errc::unavailable,
                    "a key in a PKCS#11 token needs libp11-kit.so.0; install it (Debian package libp11-kit0)");
    }
    Pkcs11Uri uri(p11_kit().uri_new());
    const int code = p11_kit().uri_parse(text.c_str(), P11_KIT_URI_FOR_ANY, uri.uri_.get());
    if (code != P11_KIT_URI_OK || p11_kit().uri_any_unrecognized(uri.uri_.get()) != 0) {
        return fail(Errc::invalid_argument,
                    std::string("invalid PKCS#11 URI: ") +
                        (code != P11_KIT_URI_OK ? p11_kit().uri_message(code) : "an attribute is unknown or too long") +
                        "; an example is 'pkcs11:token=office;object=alice'");
    }
    if (has_unknown_query_attribute(text)) {
        return fail(Errc::invalid_argument,
                    "invalid PKCS#11 URI: after the question mark, only module-name, module-path, pin-source and "
                    "pin-value are supported, separated by &");
    }
    if (const char* path = p11_kit().uri_get_module_path(uri.uri_.get()); path != nullptr && *path != '/') {
        return fail(Errc::invalid_argument, "invalid PKCS#11 URI: module-path must be an absolute path");
    }
    return uri;
}

Result<std::string> Pkcs11Uri::text() const {
    char* formatted = nullptr;
    if (p11_kit().uri_format(uri_.get(), P11_KIT_URI_FOR_ANY, &formatted) != P11_KIT_URI_OK) {
        return fail(Errc::internal, "p11-kit cannot format the URI");
    }
    std::string copy = formatted;
    std::free(formatted);
    return copy;
}

Result<std::vector<CK_FUNCTION_LIST*>> Pkcs11Uri::modules() const {
    if (const char* path = p11_kit().uri_get_module_path(uri_.get())) {
        CK_FUNCTION_LIST* module = TRY(module_at(path));
        return std::vector{module};
    }
    CK_FUNCTION_LIST** registered = TRY(registered_modules());
    const char* name = p11_kit().uri_get_module_name(uri_.get());
    std::vector<CK_FUNCTION_LIST*> chosen;
    for (CK_FUNCTION_LIST** each = registered; *each != nullptr; ++each) {
        if (name == nullptr || *each == p11_kit().module_for_name(registered, name)) {
            chosen.push_back(*each);
        }
    }
    return chosen;
}

// Skips a module or slot that fails, because the token may be in another one.
void Pkcs11Uri::add_tokens_of(CK_FUNCTION_LIST* module, std::vector<Pkcs11Token>& tokens) const {
    CK_INFO info{};
    CK_ULONG slot_count = 0;
    // A module looks for newly connected tokens only when it is asked for their number.
    if (module->C_GetInfo(&info) != CKR_OK || p11_kit().uri_match_module_info(uri_.get(), &info) == 0 ||
        module->C_GetSlotList(CK_TRUE, nullptr, &slot_count) != CKR_OK) {
        return;
    }
    std::vector<CK_SLOT_ID> slots(pkcs11_slots_max);
    slot_count = slots.size();
    if (module->C_GetSlotList(CK_TRUE, slots.data(), &slot_count) != CKR_OK) {
        return;
    }
    slots.resize(std::min<std::size_t>(slot_count, slots.size()));
    const CK_SLOT_ID wanted = p11_kit().uri_get_slot_id(uri_.get());
    for (const CK_SLOT_ID slot : slots) {
        CK_SLOT_INFO slot_info{};
        CK_TOKEN_INFO token{};
        if ((wanted == static_cast<CK_SLOT_ID>(-1) || wanted == slot) &&
            module->C_GetSlotInfo(slot, &slot_info) == CKR_OK &&
            p11_kit().uri_match_slot_info(uri_.get(), &slot_info) != 0 &&
            module->C_GetTokenInfo(slot, &token) == CKR_OK && (token.flags & CKF_TOKEN_INITIALIZED) != 0 &&
            p11_kit().uri_match_token_info(uri_.get(), &token) != 0) {
            const ByteView label(token.label, p11_kit().space_strlen(token.label, sizeof token.label));
            tokens.push_back({module, slot, token.flags, string_of(label)});
        }
    }
}

Result<std::vector<Pkcs11Token>> Pkcs11Uri::find_tokens() const {
    const std::vector<CK_FUNCTION_LIST*> searched = TRY(modules());
    std::vector<Pkcs11Token> tokens;
    for (CK_FUNCTION_LIST* module : searched) {
        add_tokens_of(module, tokens);
    }
    return tokens;
}

Pkcs11KeyName Pkcs11Uri::key_name() const {
    const auto attribute = [this](CK_ATTRIBUTE_TYPE type) -> std::optional<Bytes> {
        const CK_ATTRIBUTE* found = p11_kit().uri_get_attribute(uri_.get(), type);
        if (found == nullptr) {
            return std::nullopt;
        }
        const auto* begin = static_cast<const std::uint8_t*>(found->pValue);
        return Bytes(begin, begin + found->ulValueLen);
    };
    return {attribute(CKA_LABEL), attribute(CKA_ID)};
}

Result<void> Pkcs11Uri::select(const Pkcs11KeyName& name) {
    const auto set = [this](CK_ATTRIBUTE_TYPE type, std::optional<Bytes> content) {
        if (!content) {
            return true;
        }
        CK_ATTRIBUTE attribute{type, content->data(), content->size()};
        return p11_kit().uri_set_attribute(uri_.get(), &attribute) == P11_KIT_URI_OK;
    };
    return set(CKA_LABEL, name.label) && set(CKA_ID, name.id) ? Result<void>()
                                                              : fail(Errc::internal, "p11-kit cannot change the URI");
}

std::optional<std::string_view> Pkcs11Uri::pin_value() const {
    return optional_text(p11_kit().uri_get_pin_value(uri_.get()));
}

std::optional<std::string_view> Pkcs11Uri::pin_source() const {
    return optional_text(p11_kit().uri_get_pin_source(uri_.get()));
}

void Pkcs11Uri::remove_pin_value() {
    p11_kit().uri_set_pin_value(uri_.get(), nullptr);
}

std::string pkcs11_error_text(CK_RV code) {
    return std::string(p11_kit().strerror(code)) + " (PKCS#11 error " + std::to_string(code) + ")";
}

bool are_pkcs11_modules_gone() {
    return pkcs11_modules_gone;
}

}  // namespace loyal::crypto
