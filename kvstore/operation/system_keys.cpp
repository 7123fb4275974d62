#include "kvstore/operation/system_keys.h"

#include <algorithm>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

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
        return (grant.rights & right_read) != 0 &&
               is_below(keys, view_of(std::string(changes_prefix).append(text_of(grant.prefix))));
    });
}

}  // namespace loyal::kvstore
