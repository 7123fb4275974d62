// Reads the file that maps the etcd users of a gateway to client keys (docs/develop/etcd-clients.md).
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::config {

// Each user has a client of its own, with a thread and a connection to every replica.
inline constexpr std::size_t gateway_users_max = 64;

// An optional field that is absent is empty. Paths are resolved against the directory of the file.
struct GatewayUser {
    std::string name;
    std::string password_hash;
    std::string key;  // A key file or a PKCS#11 URI.
    std::string keyring;
    bool proposals = false;  // True if the user may propose and approve changes of keys through the gateway.
};

struct GatewayUsersFile {
    // Every entry of the file, including invalid ones. Absent if the file cannot be read or is not TOML.
    std::optional<std::vector<GatewayUser>> entries;
    // Succeeds if the entries may grant access: there is at least one, all are valid, and the file is private.
    Result<void> validity;
};

[[nodiscard]] GatewayUsersFile read_gateway_users(const std::filesystem::path& file);

}  // namespace loyal::config
