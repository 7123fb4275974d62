// A public description (org-a.toml): what somebody tells the others of a replica or a client whose keys they made
// themselves. Signed with each of these keys, so that it cannot be changed on its way, and nobody can name a key that
// is not theirs.
#pragma once

#include <filesystem>
#include <optional>

#include "consensus/roster.h"

namespace loyal::config {

struct Description {
    std::string name;
    crypto::PublicKey key;
    std::optional<consensus::Address> address;   // nothing: of a client
    std::optional<crypto::PublicKey> admin_key;  // to approve changes with
    std::array<std::uint8_t, 16> nonce = {};     // random; a cluster's instance is made of them
};

// Errc::not_found; invalid_argument: it is damaged or not signed.
[[nodiscard]] Result<Description> load_description(const std::filesystem::path& path);

}  // namespace loyal::config
