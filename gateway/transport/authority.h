// Parses the host and port of a URL, as in HTTP's Host header and HTTP/2's :authority.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace loyal::gateway {

struct Authority {
    std::string_view host;  // An IPv6 address keeps its brackets.
    std::string_view port;  // Empty if there is none.
};

// Returns nullopt unless `text` is HOST or HOST:PORT. The result points into `text`.
[[nodiscard]] std::optional<Authority> parse_authority(std::string_view text);

// Returns the URL that a client used, given the authority in its request and the URL of the gateway's socket. Returns
// `socket_url` if the authority is invalid. A missing port is the socket's port if `needs_port` is true.
[[nodiscard]] std::string url_used(std::string_view authority, std::string_view socket_url, bool needs_port);

}  // namespace loyal::gateway
