// Prefix rules restrict how the keys below a prefix may change, whatever permissions a client has (protocol rule G23).
// kvstore/state/protection.h enforces them. The functions are pure.
//
//   rule book = rules u8+(rule | clients u8+(client ID 16)*)*
//   rule      = prefix u8+bytes | kinds u8 | approvals u8 | parties u8+(name u8+bytes)*
//   closures  = prefixes u8+(prefix u8+bytes | until ms u64)*
//   violation = flags u8 | prefix, cut to rule_violation_prefix_bytes_max
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/operation/seal.h"

namespace loyal::crypto {
class CanonicalReader;
class CanonicalWriter;
}  // namespace loyal::crypto

namespace loyal::kvstore {

inline constexpr std::size_t prefix_rules_max = 128, rule_prefix_bytes_max = 128, rule_parties_max = 32;
inline constexpr std::size_t rule_violation_prefix_bytes_max = 63;  // A session caches only a short result.

// Which keys a proposal deletes, so that its new rule starts on an empty prefix. Protected records are never among
// them.
enum class KeysToDelete : std::uint8_t {
    none,
    newer,  // Those that were created after the proposal.
    all,
};

struct PrefixRule {
    Bytes prefix;
    // A combination of seal_write_once and seal_approved, or seal_creator_only. In a proposal, 0 removes the rule. In a
    // rule book, 0 marks a removed write-once rule, whose records stay protected.
    std::uint8_t kinds = 0;
    // For `approved`: how many of the parties must approve a change. The parties are sorted names of organizations, or
    // of clients if the cluster is not governed.
    std::uint8_t approvals = 0;
    std::vector<std::string> parties = {};
    // The ID of each party that is a client, because its name can be reused. Only a rule book has them.
    std::vector<consensus::ClientId> clients = {};
    // Only a proposal has these options, and write_rule() omits them.
    bool journal = false;  // Starts a journal of the prefix, unless it has one.
    KeysToDelete deletes = KeysToDelete::none;
    // How many bytes each party may add to the journal, or 0 for any number. Nullopt leaves that unchanged.
    std::optional<std::uint64_t> journal_share = {};

    [[nodiscard]] bool has_options() const { return journal || deletes != KeysToDelete::none; }
    [[nodiscard]] bool has(std::uint8_t kind) const { return (kinds & kind) != 0; }
    friend bool operator==(const PrefixRule&, const PrefixRule&) = default;
};
// Returns Errc::invalid_argument with the reason if a proposal cannot have this rule.
[[nodiscard]] Result<void> check_rule(const PrefixRule& rule);
void write_rule(crypto::CanonicalWriter& out, const PrefixRule& rule);
// Leaves the reader in the failed state if the rule is malformed or fails check_rule().
[[nodiscard]] PrefixRule read_rule(crypto::CanonicalReader& in);

struct RuleBook {
    std::vector<PrefixRule> rules;  // In the order in which they were set. Only removed ones can overlap others.

    // Returns the rule in force for `key`, otherwise a removed one that covers it, and otherwise null.
    [[nodiscard]] const PrefixRule* covering(ByteView key) const;
};
[[nodiscard]] Bytes encode_rule_book(const RuleBook& book);
[[nodiscard]] Result<RuleBook> decode_rule_book(ByteView bytes);

// The reasons why a journal refuses a put (protocol rule G25). Release 0.4.0 reports them as a missing permission.
inline constexpr std::uint8_t journal_refuses_lease = 32, journal_refuses_key = 33, journal_refuses_value = 34;
inline constexpr std::uint8_t journal_needs_signatures = 35, journal_share_is_used = 36;
// The operation has a plaintext value for an encrypted prefix (G26). Release 0.6.0 reports a missing permission.
inline constexpr std::uint8_t prefix_is_encrypted = 37;

// A prefix that accepts no puts, because an approved proposal is deleting its keys in several steps.
struct ClosedPrefix {
    static constexpr std::uint64_t duration_ms = 600'000;  // Counts from the proposal's latest step.
    static constexpr std::uint8_t violation_flag = 128;
    Bytes prefix;
    std::uint64_t until_ms = 0;
    friend bool operator==(const ClosedPrefix&, const ClosedPrefix&) = default;
};
// The list has at most prefix_rules_max elements.
[[nodiscard]] Bytes encode_closed_prefixes(const std::vector<ClosedPrefix>& closed);
[[nodiscard]] Result<std::vector<ClosedPrefix>> decode_closed_prefixes(ByteView bytes);

// The result that accompanies Status::denied if a rule, and not a missing permission, refused an operation.
struct RuleViolation {
    std::uint8_t flag = 0;  // The one flag of seal.h that the operation violates, or one of the reasons above.
    Bytes prefix = {};
    // Returns a message that names the rule and the remedy.
    [[nodiscard]] std::string text() const;
};
[[nodiscard]] Bytes encode_violation(const RuleViolation& violation);
[[nodiscard]] std::optional<RuleViolation> decode_violation(ByteView result);

}  // namespace loyal::kvstore
