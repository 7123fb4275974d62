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

bool is_single_key(const KeySpan& keys) {
    return !keys.end || std::ranges::equal(*keys.end, key_after(keys.begin));
}

// Returns true if the keys are below `directory` followed by a prefix that the client may read.
template <class Imitates>
bool mirrors_readable_keys(const ClientRecord& client, const KeySpan& keys, std::string_view directory,
                           const Imitates& imitates) {
    return std::ranges::any_of(client.grants, [&](const Grant& grant) {
        return (grant.rights & right_read) != 0 && !imitates(text_of(grant.prefix)) &&
               is_below(keys, view_of(std::string(directory).append(text_of(grant.prefix))));
    });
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
        return is_single_key(keys);
    }
    if (!is_change_key(keys.begin)) {
        return may_inspect(client) && is_below(keys, view_of(proposals_prefix));
    }
    return mirrors_readable_keys(client, keys, changes_prefix, imitates_change_key);
}

bool may_read_journal_keys(const ClientRecord& client, const KeySpan& keys) {
    if (!is_journal_key(keys.begin)) {
        return text_of(keys.begin) == journals_key && is_single_key(keys);
    }
    // A permission that includes the separator would reach the records of a shorter prefix or key.
    const auto has = [](char separator) {
        return [separator](std::string_view prefix) { return prefix.contains(separator); };
    };
    return is_below(keys, view_of(journal_prefix))
               ? may_anything(client, right_auditor) || mirrors_readable_keys(client, keys, journal_prefix, has('!'))
               : mirrors_readable_keys(client, keys, kept_prefix, has('\0'));
}

}  // namespace loyal::kvstore
