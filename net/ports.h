// Classifies network addresses, and finds free ports for `loyal cluster init --base-port 0`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::net {

// Default offsets of a replica's client port and HTTP port from its peer port. They do not apply if free ports are
// picked automatically.
inline constexpr std::uint16_t client_port_offset = 100;
inline constexpr std::uint16_t http_port_offset = 200;

// Returns one free TCP port for each of `addresses` (IPv4 or IPv6 literals), all different. The ports are not reserved
// after the call returns. They are picked outside the kernel's ephemeral range where possible, so only another listener
// can take them in the meantime.
[[nodiscard]] Result<std::vector<std::uint16_t>> find_free_ports(const std::vector<std::string>& addresses);

// Returns 0 if this machine can bind the IP address and port, or else errno. Port 0 means any free port. The socket
// never listens, so it does not block the port.
[[nodiscard]] int try_to_bind(const std::string& address, std::uint16_t port);

// Returns true if `host` is an IPv4 or IPv6 address rather than a host name.
[[nodiscard]] bool is_address(const std::string& host);
// Returns true if `host` is "localhost", in 127.0.0.0/8, or ::1.
[[nodiscard]] bool is_loopback(const std::string& host);

}  // namespace loyal::net
