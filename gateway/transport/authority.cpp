#include "gateway/transport/authority.h"

#include <algorithm>
#include <cctype>
#include <cstdint>

#include "base/text/numbers.h"

namespace loyal::gateway {

namespace {

bool is_host(std::string_view text) {
    constexpr std::size_t host_bytes_max = 253;
    if (text.empty() || text.size() > host_bytes_max) {
        return false;
    }
    if (text.size() > 2 && text.starts_with('[') && text.ends_with(']')) {
        return std::ranges::all_of(text.substr(1, text.size() - 2),
                                   [](unsigned char c) { return std::isxdigit(c) != 0 || c == ':' || c == '.'; });
    }
    return std::ranges::all_of(
        text, [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_'; });
}

bool is_port(std::string_view text) {
    return parse_number<std::uint16_t>(text) && !text.starts_with('0');
}

}  // namespace

std::optional<Authority> parse_authority(std::string_view text) {
    const std::size_t colon = text.ends_with(']') ? std::string_view::npos : text.rfind(':');
    const bool has_port = colon != std::string_view::npos;
    const Authority parts{text.substr(0, colon), has_port ? text.substr(colon + 1) : std::string_view()};
    return is_host(parts.host) && (!has_port || is_port(parts.port)) ? std::optional(parts) : std::nullopt;
}

std::string url_used(std::string_view authority, std::string_view socket_url, bool needs_port) {
    const std::optional<Authority> parts = parse_authority(authority);
    if (!parts) {
        return std::string(socket_url);
    }
    std::string url(socket_url.starts_with("https:") ? "https://" : "http://");
    url += authority;
    if (needs_port && parts->port.empty()) {
        url += socket_url.substr(std::min(socket_url.rfind(':'), socket_url.size()));
    }
    return url;
}

}  // namespace loyal::gateway
