#include "kvstore/operation/system_keys.h"

#include <algorithm>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

namespace {

// A permission on "pay/!" covers almost none of the keys below "pay/", but starts the keys of all their proposals.
bool imitates_change_key(std::string_view prefix) {
    const std::size_t separator = prefix.rfind('!');
    return separator != std::string_view::npos &&
           prefix.substr(separator + 1, 2 * sizeof(crypto::Digest)).find_first_not_of("0123456789abcdef") ==
               std::string_view::npos;
}

}  // namespace

Bytes changes_prefix_of(ByteView rule_prefix) {
    return bytes_of(std::string(changes_prefix).append(text_of(rule_prefix)).append("!"));
}

bool may_read_system_keys(const ClientRecord& client, const KeySpan& keys) {
    if (!is_system_key(keys.begin)) {
        return false;
    }
    if (text_of(keys.begin) == rules_key) {
        return !keys.end || std::ranges::equal(*keys.end, key_after(keys.begin));
    }
    if (!is_change_key(keys.begin)) {
        return may_inspect(client) && is_below(keys, view_of(proposals_prefix));
    }
    return std::ranges::any_of(client.grants, [&](const Grant& grant) {
        return (grant.rights & right_read) != 0 && !imitates_change_key(text_of(grant.prefix)) &&
               is_below(keys, view_of(std::string(changes_prefix).append(text_of(grant.prefix))));
    });
}

}  // namespace loyal::kvstore
