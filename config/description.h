// A public description (org-a.toml): what somebody tells the others of a replica or a client whose keys they made
// themselves. Signed with each of these keys, so that it cannot be changed on its way, and nobody can name a key that
// is not theirs.
#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "consensus/roster.h"

namespace loyal::config {

inline constexpr std::size_t description_bytes_max = 4096;

struct Description {
    std::string name;
    crypto::PublicKey key;
    std::optional<consensus::Address> address;   // nothing: of a client, or a next key that stays wherever it is
    std::optional<crypto::PublicKey> admin_key;  // to approve changes with
    std::array<std::uint8_t, 16> nonce = {};     // random; a cluster's instance is made of them
    std::optional<crypto::PublicKey> previous_key = {};  // of a next key: the one that its replica has now

    [[nodiscard]] bool is_client() const { return !address && !previous_key; }
};

// The text of its file. `signers` hold every key that it names, in any order. Errc::invalid_argument: its name or
// address is none.
[[nodiscard]] Result<std::string> sign_description(const Description& description,
                                                   std::span<const crypto::Signer* const> signers);
// Errc::invalid_argument: it is damaged or not signed.
[[nodiscard]] Result<Description> parse_description(std::string_view text);
// Errc::not_found; invalid_argument: it is damaged or not signed.
[[nodiscard]] Result<Description> load_description(const std::filesystem::path& path);

// Its three ports are `base_port`, and 100 and 200 more; with 0 three that are free on this machine now.
// Errc::invalid_argument: nobody can dial that.
[[nodiscard]] Result<consensus::Address> address_at(const std::string& host, std::uint16_t base_port);

}  // namespace loyal::config
