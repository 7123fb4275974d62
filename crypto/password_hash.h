// Hashes passwords for storage with Argon2id (RFC 9106), in the PHC string format. Hashing and verifying take 64 MiB of
// memory and about 0.1 s. The functions are thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"

namespace loyal::crypto {

inline constexpr std::size_t password_bytes_max = 1024;

// Fails with Errc::invalid_argument if the password is empty or too long, and with Errc::system if memory is short.
[[nodiscard]] Result<std::string> hash_password(std::string_view password);
// Returns true if `hash` has the format and the cost that hash_password() uses. All such hashes take equally long to
// verify.
[[nodiscard]] bool is_password_hash(const std::string& hash);
// `hash` must satisfy is_password_hash().
[[nodiscard]] bool verify_password(const std::string& hash, std::string_view password);

}  // namespace loyal::crypto
