// A PKCS#11 module that makes SoftHSM2 behave like the device that the environment variable TOKEN_QUIRK names:
// - yubihsm rejects a search by key type, and a curve that is given as an OID.
// - nethsm uses a new key's ID as its label too.
// - rsa reports every key as an RSA key.
// - card locks after three wrong PINs. It counts them as the size of the file `wrong-pins`.
// - stuck prints a line, and then never returns from a login.
#include <dlfcn.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string_view>

// This header comes last, because it defines macros with common names.
#include <p11-kit/pkcs11.h>

namespace {

CK_FUNCTION_LIST* softhsm = nullptr;

bool has_quirk(std::string_view name) {
    const char* chosen = std::getenv("TOKEN_QUIRK");
    return chosen != nullptr && chosen == name;
}

CK_ATTRIBUTE* find_attribute(CK_ATTRIBUTE* list, CK_ULONG size, CK_ATTRIBUTE_TYPE type) {
    CK_ATTRIBUTE* found = std::find_if(list, list + size, [&](const CK_ATTRIBUTE& each) { return each.type == type; });
    return found != list + size ? found : nullptr;
}

off_t wrong_pins() {
    struct stat status{};
    return ::stat("wrong-pins", &status) == 0 ? status.st_size : 0;
}

CK_RV token_info(CK_SLOT_ID slot, CK_TOKEN_INFO* info) {
    const CK_RV code = softhsm->C_GetTokenInfo(slot, info);
    info->flags |= wrong_pins() == 2 ? CKF_USER_PIN_FINAL_TRY : 0;
    return code;
}

CK_RV log_in(CK_SESSION_HANDLE session, CK_USER_TYPE user, CK_UTF8CHAR* pin, CK_ULONG size) {
    while (has_quirk("stuck")) {
        (void)std::fputs("the token is stuck\n", stderr);
        ::pause();
    }
    if (wrong_pins() >= 3) {
        return CKR_PIN_LOCKED;
    }
    const CK_RV code = softhsm->C_Login(session, user, pin, size);
    if (has_quirk("card") && ::truncate("wrong-pins", code == CKR_PIN_INCORRECT ? wrong_pins() + 1 : 0) != 0) {
        return CKR_DEVICE_ERROR;
    }
    return code;
}

CK_RV start_search(CK_SESSION_HANDLE session, CK_ATTRIBUTE* filter, CK_ULONG size) {
    return has_quirk("yubihsm") && find_attribute(filter, size, CKA_KEY_TYPE) != nullptr
               ? CKR_TEMPLATE_INCONSISTENT
               : softhsm->C_FindObjectsInit(session, filter, size);
}

CK_RV read_attributes(CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object, CK_ATTRIBUTE* list, CK_ULONG size) {
    const CK_RV code = softhsm->C_GetAttributeValue(session, object, list, size);
    if (const CK_ATTRIBUTE* type = find_attribute(list, size, CKA_KEY_TYPE); type != nullptr && has_quirk("rsa")) {
        *static_cast<CK_KEY_TYPE*>(type->pValue) = CKK_RSA;
    }
    return code;
}

void use_id_as_label(CK_ATTRIBUTE* list, CK_ULONG size) {
    const CK_ATTRIBUTE* id = find_attribute(list, size, CKA_ID);
    if (CK_ATTRIBUTE* label = find_attribute(list, size, CKA_LABEL); label != nullptr && id != nullptr) {
        *label = {CKA_LABEL, id->pValue, id->ulValueLen};
    }
}

CK_RV generate(CK_SESSION_HANDLE session, CK_MECHANISM* mechanism, CK_ATTRIBUTE* of_public, CK_ULONG public_size,
               CK_ATTRIBUTE* of_private, CK_ULONG private_size, CK_OBJECT_HANDLE* public_key,
               CK_OBJECT_HANDLE* private_key) {
    const CK_ATTRIBUTE* curve = find_attribute(of_public, public_size, CKA_EC_PARAMS);
    if (curve == nullptr || (has_quirk("yubihsm") && std::string_view(static_cast<const char*>(curve->pValue),
                                                                      curve->ulValueLen) != "\023\014edwards25519")) {
        return CKR_CURVE_NOT_SUPPORTED;
    }
    if (has_quirk("nethsm")) {
        use_id_as_label(of_public, public_size);
        use_id_as_label(of_private, private_size);
    }
    return softhsm->C_GenerateKeyPair(session, mechanism, of_public, public_size, of_private, private_size, public_key,
                                      private_key);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): PKCS#11 defines the name.
extern "C" __attribute__((visibility("default"))) CK_RV C_GetFunctionList(CK_FUNCTION_LIST** list) {
    static CK_FUNCTION_LIST functions;
    void* library = ::dlopen("/usr/lib/softhsm/libsofthsm2.so", RTLD_NOW);
    if (library == nullptr ||
        reinterpret_cast<CK_C_GetFunctionList>(::dlsym(library, "C_GetFunctionList"))(&softhsm) != CKR_OK) {
        return CKR_GENERAL_ERROR;
    }
    functions = *softhsm;
    functions.C_GetTokenInfo = token_info;
    functions.C_Login = log_in;
    functions.C_FindObjectsInit = start_search;
    functions.C_GetAttributeValue = read_attributes;
    functions.C_GenerateKeyPair = generate;
    *list = &functions;
    return CKR_OK;
}
