// Finds the access that a client still has after one of its grants was revoked or suspended.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Returns the grants that give the client any of `rights` on any key below `prefix`, each reduced to the permissions
// that do so. The `admin` permission on all keys includes both roles.
[[nodiscard]] inline std::vector<Grant> remaining_grants(const ClientRecord& client, ByteView prefix,
                                                         std::uint8_t rights) {
    std::vector<Grant> found;
    for (const Grant& grant : client.grants) {
        const bool includes_roles = grant.prefix.empty() && (rights & rights_of_roles) != 0;
        const auto left = static_cast<std::uint8_t>(grant.rights & (includes_roles ? rights | right_admin : rights));
        if (left != 0 && overlap(grant.prefix, prefix)) {
            found.push_back({grant.prefix, left});
        }
    }
    return found;
}

// A client that may not list the clients learns the first remaining grant from the result of its operation, from
// feature version 10 on. The result is `rights u8 | the first 63 bytes of the prefix`, or the byte 0 if none remains.
inline constexpr std::size_t remaining_prefix_bytes_max = 63;

[[nodiscard]] inline Bytes encode_remaining_grant(const std::vector<Grant>& grants) {
    if (grants.empty()) {
        return Bytes(1, 0);
    }
    Bytes result = grants.front().prefix;
    result.resize(std::min(result.size(), remaining_prefix_bytes_max));
    result.insert(result.begin(), grants.front().rights);
    return result;
}

}  // namespace loyal::kvstore
