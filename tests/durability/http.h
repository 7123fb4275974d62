// Queries a replica's HTTP port as a monitoring system would, without the client library or retries.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace loyal::durability {

// Returns the body of GET `path` from 127.0.0.1:`port`, or an empty string if there is no response within 20 seconds.
[[nodiscard]] std::string http_get(std::uint16_t port, const std::string& path);
// The value of a metric without labels.
[[nodiscard]] std::optional<double> metric(std::uint16_t port, const std::string& name);
// Returns true if /health reports the status "ok".
[[nodiscard]] bool serves(std::uint16_t port);

}  // namespace loyal::durability
