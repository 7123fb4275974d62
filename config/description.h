// A description is a public file (for example org-a.toml) with the name, public keys and address of a replica or
// client. An operator who generated the keys hands it to others so that they can add the replica or client to a
// cluster. It is signed with every key that it lists, so it cannot be altered in transit and cannot claim another
// party's key.
#pragma once

#include <filesystem>
#include <optional>
#include <span>

#include "consensus/configuration.h"

namespace loyal::config {

inline constexpr std::size_t description_bytes_max = 4096;

struct Description {
    std::string name;
    crypto::PublicKey key;
    // The replica's host and ports. Absent if the description is of a client, or of a key rotation that keeps the
    // replica's address.
    std::optional<consensus::Address> address;
    std::optional<crypto::PublicKey> admin_key;  // The operator's key for approving membership changes.
    // Random bytes generated for this description. When a cluster is assembled from several descriptions, their nonces
    // together make the cluster ID unique.
    std::array<std::uint8_t, 16> nonce = {};
    // Set only if this description announces a key rotation. It is the replica's old public key, which the new one
    // replaces.
    std::optional<crypto::PublicKey> previous_key = {};

    [[nodiscard]] bool is_client() const { return !address && !previous_key; }
};

// Signs the description and returns the text of its file. `signers` must hold every key that the description lists, in
// any order. Fails with Errc::invalid_argument if the name or address is invalid.
[[nodiscard]] Result<std::string> sign_description(const Description& description,
                                                   std::span<const crypto::Signer* const> signers);
// Parses a description and verifies its signatures. Fails with Errc::invalid_argument if it is malformed or a signature
// is missing or invalid.
[[nodiscard]] Result<Description> parse_description(std::string_view text);
// Reads and verifies a description file. Fails with Errc::not_found if the file does not exist, and otherwise like
// parse_description.
[[nodiscard]] Result<Description> load_description(const std::filesystem::path& path);

// Returns an address on `host` with the peer port `base_port`, the client port `base_port` + 100 and the HTTP port
// `base_port` + 200. If `base_port` is 0, picks three ports that are currently free on this machine. Fails with
// Errc::invalid_argument if other machines could not connect to that address.
[[nodiscard]] Result<consensus::Address> address_at(const std::string& host, std::uint16_t base_port);

}  // namespace loyal::config
