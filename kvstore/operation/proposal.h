// A Proposal is a list of actions that take effect once enough parties have approved it, without a new epoch (protocol
// rule G24). kvstore/state/proposal_executor.h executes it, and system_keys.h says where it waits. The functions are
// pure.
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
//   7 rule with options        rule | journal u8 | keys to delete u8
//   8 erasure under any rule   key u16+bytes | revision u64 | any revision u8
//   9 rule with a share        as 7 | share u64
//  10 prefix encryption        prefix u8+bytes | remove u8
//
// A new meaning needs a new kind. An earlier release then cannot decode the proposal, so it never shows its approver
// less than the proposal does.
#pragma once

#include <array>
#include <variant>

#include "consensus/policy.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::consensus {
struct Configuration;
}

namespace loyal::kvstore {

inline constexpr std::size_t proposal_actions_max = 64;
// How many unexpired proposals one party may have made, including those that were withdrawn.
inline constexpr std::size_t proposals_per_approver_max = 64, changes_per_party_max = 1'000;

// One step of a proposal stops deleting keys for its rules once it reaches one of these limits. A key's bytes count
// several times, because a journal stores them again.
inline constexpr std::size_t step_deleted_keys_max = 256, step_deleted_bytes_max = 2U << 20U, step_key_byte_weight = 8;

// Deletes a protected record, and removes all its values from a journal. A write-once record leaves a permanent marker.
struct RecordErasure {
    Bytes key;
    Revision revision;  // The revision of the key's last change, or 0 for a deleted key that has a journal.
    // If false, the record must be write-once. If true, it may also have a journal, or be a creator-only record whose
    // creator has left the cluster.
    bool any_rule = false;
    // Keeps the key's writers from making the proposal stale. It needs `any_rule` and the revision 0.
    bool any_revision = false;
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
// Client actions, compactions and PrefixEncryption need a governed cluster. Compact::keep_changes is not encoded.
using Action = std::variant<consensus::ClientAction, PrefixRule, RecordErasure, Compact, KeyChange, LockIdleTime,
                            PrefixEncryption>;
[[nodiscard]] bool needs_feature_version_8(const Action& action);
// Returns the lowest cluster feature version that can decode the actions, or 0 if every one with proposals can.
[[nodiscard]] std::uint8_t feature_version_of(const std::vector<Action>& actions);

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

// Returns the party for which the client may approve a change of `key` under `rule`, or an empty string.
[[nodiscard]] std::string party_under(const PrefixRule& rule, ByteView key, const consensus::ClientId& id,
                                      const ClientRecord& client);

// Returns the owner of the leases of a party's key changes, or of its other proposals. No client has this ID, so nobody
// can renew such a lease or attach keys to it.
[[nodiscard]] consensus::ClientId proposal_lease_owner(const std::string& party, bool changes_key);

// Returns true if so many of the parties have rejected a proposal or withdrawn from it that it cannot get the approvals
// that it needs, and at least one has rejected it.
[[nodiscard]] inline bool is_rejected(std::size_t rejections, std::size_t withdrawals, std::size_t parties,
                                      std::size_t needed) {
    return rejections > 0 && rejections + withdrawals + needed > parties;
}
// Returns true if the withdrawals alone leave too few parties. That never holds if one approval is enough, because an
// operator that is not among the `parties` may then be able to give it.
[[nodiscard]] inline bool is_ended_by_withdrawals(std::size_t withdrawals, std::size_t parties, std::size_t needed) {
    return needed > 1 && withdrawals + needed > parties;
}

[[nodiscard]] crypto::Digest approvers_digest(const consensus::Configuration& configuration);
[[nodiscard]] crypto::Digest approvers_digest(const PrefixRule& rule);

// The result of a successful step that had all approvals, but more to delete or erase than one step may. The proposal
// stays pending, and each further approval continues it.
[[nodiscard]] inline Bytes unfinished_result() {
    return {1};
}
[[nodiscard]] inline bool is_unfinished(const Outcome& outcome) {
    return outcome.status == Status::ok && outcome.result == unfinished_result();
}

// The result of a step that was refused because of a rule or an erasure in its proposal.
//
//   obstacle = cause u8 | action u8 | is cut u8 | name, cut to name_bytes_max
struct Obstacle {
    static constexpr std::size_t name_bytes_max = 61;  // A session caches only a short result.
    enum class Cause : std::uint8_t {
        key = 1,        // `name` is the rest of a key after the rule's prefix. The proposal does not delete that key.
        protected_key,  // The same, for a key that no proposal for a rule can delete.
        other_rule,     // `name` is the prefix of an overlapping rule.
        other_journal,  // `name` is the prefix of an overlapping journal.
        unknown_party,  // `name` is the party.
        no_rule,
        too_many_rules,
        too_many_journals,
        unsigned_requests,
        // The remaining causes are those of an erasure.
        no_record,
        other_revision,
        not_erasable,
        creator_remains,
    };
    Cause cause = Cause::key;
    std::uint8_t action = 0;  // The index in Proposal::actions.
    Bytes name = {};
    bool is_cut = false;
    friend bool operator==(const Obstacle&, const Obstacle&) = default;
};
[[nodiscard]] Bytes encode_obstacle(const Obstacle& obstacle);
[[nodiscard]] std::optional<Obstacle> decode_obstacle(ByteView result);

}  // namespace loyal::kvstore
