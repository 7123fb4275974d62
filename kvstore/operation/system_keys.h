// The keys in which the replicas keep prefix rules, proposals and journals (protocol rules G23 to G25). Clients
// list, watch and prove them like any others. No organization can own a prefix that starts with `!`.
//
//   !loyal/rules                   the RuleBook
//   !loyal/closed                  each ClosedPrefix, while there are any
//   !loyal/proposals/ID            a Proposal that needs the cluster's approvers; ID is its hash in hexadecimal
//   !loyal/changes/PREFIX!ID       a Proposal to change a key under the `approved` rule of PREFIX
//   (a proposal's key)/PARTY       "approved", "withdrawn" or "rejected"
//   !loyal/journals                the JournalList
//   !loyal/journal/PREFIX!N        a JournalEntry; N is its number in 20 decimal digits
//   !loyal/kept/KEY 0x00 N         a JournalCopy
//
// Only a version with the flag seal_system counts. A client with permission on all keys can write other keys there.
#pragma once

#include <string_view>

#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

inline constexpr std::size_t journal_number_digits = 20;

inline constexpr std::string_view system_prefix = "!loyal/";
inline constexpr std::string_view rules_key = "!loyal/rules", closed_key = "!loyal/closed";
inline constexpr std::string_view proposals_prefix = "!loyal/proposals/";
inline constexpr std::string_view changes_prefix = "!loyal/changes/";
inline constexpr std::string_view journals_key = "!loyal/journals";
inline constexpr std::string_view journal_prefix = "!loyal/journal/", kept_prefix = "!loyal/kept/";
inline constexpr std::string_view approval_given = "approved", approval_withdrawn = "withdrawn";
inline constexpr std::string_view approval_rejected = "rejected";

[[nodiscard]] inline bool is_system_key(ByteView key) {
    return text_of(key).starts_with(system_prefix);
}
[[nodiscard]] inline bool is_change_key(ByteView key) {
    return text_of(key).starts_with(changes_prefix);
}
// Returns true if the key is in the range of the journals' entries or copies.
[[nodiscard]] inline bool is_journal_key(ByteView key) {
    return text_of(key).starts_with(journal_prefix) || text_of(key).starts_with(kept_prefix);
}
// Returns the prefix of the keys of all proposals under the `approved` rule of `rule_prefix`.
[[nodiscard]] Bytes changes_prefix_of(ByteView rule_prefix);

// Returns true if the client may read these keys without a permission on them, from cluster feature version 7 on. Every
// client may read the rules. Approvers and auditors may read the cluster's proposals. A client that may read a rule's
// whole prefix may read the proposed changes under it.
[[nodiscard]] bool may_read_system_keys(const ClientRecord& client, const KeySpan& keys);
// The same for journals, from version 8 on. Every client may read their list. Auditors and the readers of a whole
// prefix may read its entries, and the readers of a key may read its copies.
[[nodiscard]] bool may_read_journal_keys(const ClientRecord& client, const KeySpan& keys);
[[nodiscard]] inline bool may_read(const ClientRecord& client, const KeySpan& keys) {
    return may(client, keys, right_read) || may_read_system_keys(client, keys) || may_read_journal_keys(client, keys);
}

}  // namespace loyal::kvstore
