// A Proposal is a list of actions that take effect once enough parties have approved it, without a new epoch (protocol
// rule G24). kvstore/state/proposal_desk.h executes it, and system_keys.h says where it waits. The functions are pure.
//
// An approval is an operation in a signed envelope that names the proposal's key. That key ends with the hash of the
// encoding below, so the approval binds every field.
//
//   proposal = cluster ID 32 | nonce 16 | expiry in ms since 1970 u64 | approvers 32 | actions u8+(kind u8 | fields)*
//   1 client action   kind u8 | client u8+bytes | organization u8+bytes | key 32 | prefix u8+bytes | permissions u8
//   2 rule            see prefix_rules.h
//   3 erasure         key u16+bytes | revision u64
//   4 compaction      revision u64 | erase u8
//   5 key change      key u16+bytes | revision u64 | has value u8 | [value u32+bytes]
//   6 lock idle time  ms u64
#pragma once

#include <array>
#include <variant>

#include "consensus/governance.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::kvstore {

inline constexpr std::size_t proposal_actions_max = 64;
// How many unexpired proposals one party may have made, including those that were withdrawn.
inline constexpr std::size_t proposals_per_approver_max = 64, changes_per_party_max = 1'000;

// Replaces a write-once record with a permanent marker. `revision` is the one that created it.
struct RecordErasure {
    Bytes key;
    Revision revision;
};
// Puts or deletes a key under the rule `approved`. It is the only action of its proposal.
struct KeyChange {
    Bytes key;
    Revision revision;                // The revision of the key's last change, or 0 if the key does not exist.
    std::optional<Bytes> value = {};  // Nullopt deletes the key.
};
// Sets how long the record of a lock outlives its expired holder. It needs cluster feature version 8.
struct LockIdleTime {
    static constexpr std::uint64_t ms_min = 1'000, ms_max = 3'650 * 86'400'000ULL;
    std::uint64_t ms = 0;  // 0 keeps such records forever.
};
// Client actions and compactions need a governed cluster. Compact::keep_changes is not encoded.
using Action = std::variant<consensus::ClientAction, PrefixRule, RecordErasure, Compact, KeyChange, LockIdleTime>;

struct Proposal {
    crypto::Digest cluster;
    std::array<std::uint8_t, 16> nonce{};
    std::uint64_t expires_ms = 0;
    crypto::Digest approvers;  // The result of approvers_digest(). If that changes, the proposal cannot be executed.
    std::vector<Action> actions;

    // Returns null unless the proposal changes a key.
    [[nodiscard]] const KeyChange* key_change() const {
        return actions.empty() ? nullptr : std::get_if<KeyChange>(&actions.front());
    }
};

// Returns Errc::invalid_argument with the reason if the proposal cannot be encoded or is too large.
[[nodiscard]] Result<void> check_proposal(const Proposal& proposal);
// The proposal must pass check_proposal().
[[nodiscard]] Bytes encode_proposal(const Proposal& proposal);
[[nodiscard]] Result<Proposal> decode_proposal(ByteView bytes);
[[nodiscard]] crypto::Digest proposal_id(ByteView encoded);
// `rule` is the rule under which the proposal changes a key, and null for any other proposal.
[[nodiscard]] Bytes proposal_key(const crypto::Digest& id, const PrefixRule* rule);

[[nodiscard]] crypto::Digest approvers_digest(const consensus::Roster& roster);
[[nodiscard]] crypto::Digest approvers_digest(const PrefixRule& rule);

}  // namespace loyal::kvstore
