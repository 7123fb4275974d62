#include "crypto/password_hash.h"

#include <sodium.h>

#include <array>

namespace loyal::crypto {
namespace {

// Stored hashes must have exactly this cost, so these are not libsodium's named levels, which may change.
constexpr unsigned long long password_passes = 2;
constexpr std::size_t password_memory_bytes = 64U << 20U;

}  // namespace

Result<std::string> hash_password(std::string_view password) {
    if (password.empty() || password.size() > password_bytes_max) {
        return fail(Errc::invalid_argument,
                    "a password must have 1 to " + std::to_string(password_bytes_max) + " bytes");
    }
    std::array<char, crypto_pwhash_argon2id_STRBYTES> hash{};
    if (crypto_pwhash_argon2id_str(hash.data(), password.data(), password.size(), password_passes,
                                   password_memory_bytes) != 0) {
        return fail(Errc::system,
                    "cannot allocate the 64 MiB of memory that Argon2id needs; raise the memory limit of this process");
    }
    return std::string(hash.data());
}

bool is_password_hash(const std::string& hash) {
    return !hash.contains('\0') &&
           crypto_pwhash_argon2id_str_needs_rehash(hash.c_str(), password_passes, password_memory_bytes) == 0;
}

bool verify_password(const std::string& hash, std::string_view password) {
    return !password.empty() && crypto_pwhash_argon2id_str_verify(hash.c_str(), password.data(), password.size()) == 0;
}

}  // namespace loyal::crypto
