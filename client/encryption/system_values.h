// The replicas write rules, proposals and journals in plaintext, even if a keyring covers all keys.
#pragma once

#include "crypto/encrypted_value.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {

// Returns true if `text` is the ID of a proposal, alone or followed by "/PARTY".
[[nodiscard]] inline bool names_proposal_or_approval(std::string_view text) {
    constexpr std::size_t digits = 2 * sizeof(crypto::Digest);
    return text.size() >= digits &&
           text.substr(0, digits).find_first_not_of("0123456789abcdef") == std::string_view::npos &&
           (text.size() == digits || (text.size() > digits + 1 && text[digits] == '/'));
}

// Returns true if `key` has one of the forms that kvstore/operation/system_keys.h lists. Any other key below `!loyal/`
// belongs to a client.
[[nodiscard]] inline bool has_system_key_form(ByteView key) {
    const std::string_view text = text_of(key);
    if (text.starts_with(kvstore::proposals_prefix)) {
        return names_proposal_or_approval(text.substr(kvstore::proposals_prefix.size()));
    }
    if (kvstore::is_journal_key(key)) {
        const std::size_t separator = text.find_last_not_of("0123456789");
        return text.size() - separator == 1 + kvstore::journal_number_digits &&
               text[separator] == (text.starts_with(kvstore::kept_prefix) ? '\0' : '!');
    }
    if (!kvstore::is_change_key(key)) {
        return text == kvstore::journals_key || text == kvstore::rules_key || text == kvstore::closed_key;
    }
    for (std::size_t at = kvstore::changes_prefix.size(); at < text.size(); ++at) {
        if (text[at] == '!' && names_proposal_or_approval(text.substr(at + 1))) {
            return true;
        }
    }
    return false;
}

// Returns true if the value must be neither decrypted nor re-encrypted.
[[nodiscard]] inline bool is_system_value(ByteView key, ByteView value) {
    return has_system_key_form(key) && !crypto::has_encrypted_value_marker(value);
}

}  // namespace loyal::client
