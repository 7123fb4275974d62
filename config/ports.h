// Addresses, and ports that are free now, for `cluster init --base-port 0`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::config {

// From a replica's peer port, unless all three are picked from those that are free.
inline constexpr std::uint16_t client_port_offset = 100;
inline constexpr std::uint16_t http_port_offset = 200;

// One free TCP port for each of `addresses` (literal IPv4 or IPv6), no two alike. All stay bound until the last one is
// found. Nothing keeps them free afterwards; they are taken from outside the range from which the system serves
// outgoing connections, so that only another listener can get in between.
[[nodiscard]] Result<std::vector<std::uint16_t>> find_free_ports(const std::vector<std::string>& addresses);

// An IPv4 or IPv6 address, as opposed to a host name.
[[nodiscard]] bool is_address(const std::string& host);
// Only this machine can reach it: "localhost", 127.0.0.0/8 or ::1.
[[nodiscard]] bool is_loopback(const std::string& host);

}  // namespace loyal::config
