// Local overrides of the addresses at which replicas are reached (docs/operate/addresses.md). Replicas and clients
// share one syntax:
//
//     ID@ADVERTISED_HOST[:PORT]=HOST[:PORT]
//
// An override names the advertised address that it replaces, so it stops applying once a membership change gives the
// replica another one. It cannot redirect traffic to an impostor, because keys authenticate every connection.
#pragma once

#include <string>
#include <vector>

#include "config/cluster.h"

namespace loyal::config {

struct HostPort {
    std::string host;        // A host name, or an IP address without brackets.
    std::uint16_t port = 0;  // In an override, 0 if no port was given.

    // Returns "HOST:PORT", with an IPv6 address in brackets.
    [[nodiscard]] std::string text() const;
    friend bool operator==(const HostPort&, const HostPort&) = default;
};

struct AddressOverride {
    std::uint16_t replica = 0;  // The permanent replica ID.
    HostPort advertised, actual;

    [[nodiscard]] std::string text() const;
    // Returns true if this overrides the peer address or the client address of a current member.
    [[nodiscard]] bool applies_to(const Cluster& cluster) const;
    friend bool operator==(const AddressOverride&, const AddressOverride&) = default;
};

struct AddressOverrides {
    static constexpr std::size_t count_max = 256;

    // Each of `texts` holds one override, or several separated by commas. Fails with Errc::invalid_argument if one is
    // malformed, or if two replace the same address.
    [[nodiscard]] static Result<AddressOverrides> parse(const std::vector<std::string>& texts);

    // These two return where to connect. An override with a port takes precedence over one without.
    [[nodiscard]] HostPort peer_address(const ReplicaEntry& replica) const;
    [[nodiscard]] HostPort client_address(const ReplicaEntry& replica) const;
    friend bool operator==(const AddressOverrides&, const AddressOverrides&) = default;

    std::vector<AddressOverride> all;
};

// Returns the warning for an override that applies to no current member.
[[nodiscard]] std::string unused_override_text(const AddressOverride& unused, const Cluster& cluster);

}  // namespace loyal::config
