// Proposes, approves, withdraws and rejects the proposals that start no epoch (protocol rule G24), for `loyal` and the
// gateway. The functions block. They return a Failure only if a read fails before they have changed anything.
#pragma once

#include "base/limits.h"
#include "client/proposals/proposal_records.h"
#include "crypto/keyring.h"

namespace loyal::client {

// The maximum lifetime of a proposal: 10 minutes below the replicas' limit, which they check with their own clocks.
inline constexpr std::uint64_t proposal_lifetime_ms_max = limits::proposal_ms_max - 600'000;

struct StepOutcome {
    ProposalRecord record;  // The proposal after the step, or before it if it cannot be read again.
    // The step's result, if it was refused or may not have been applied. kvstore/state/proposal_executor.h lists the
    // statuses.
    std::optional<WriteResult> failed = {};
    bool is_partial = false;  // True if the failed step followed others that deleted or erased data.
};

// Returns a proposal with a random nonce. `rule` is the rule of a key change, and null for any other actions. The
// caller encrypts a value beforehand, and calls kvstore::check_proposal() afterwards.
[[nodiscard]] kvstore::Proposal draft_proposal(const Client& client, const kvstore::PrefixRule* rule,
                                               std::vector<kvstore::Action> actions, std::uint64_t lifetime_ms);

// Returns the version with which an approved proposal has already made this change, that is, replaced
// `change.revision` with this value. Returns nullopt if neither the retained history nor a journal shows one, and fails
// with Status::mismatch if an erasure leaves that open. A value is compared after its decryption with `keyring`, and is
// not part of the result. Versions up to `after` are ignored.
[[nodiscard]] Answer<std::optional<kvstore::Item>> find_applied_change(Client& client, const kvstore::KeyChange& change,
                                                                       const crypto::Keyring& keyring,
                                                                       kvstore::Revision after = {});

// Returns the key's newest version if an approved change wrote it with this value, or deleted the key like this one.
// Fails with Status::mismatch if `keyring` lacks the key to compare the values. The value is not part of the result.
[[nodiscard]] Answer<std::optional<kvstore::Item>> find_current_result(Client& client, const kvstore::KeyChange& change,
                                                                       const crypto::Keyring& keyring);

// Returns the listed proposals that differ from `proposal` only in their nonces, expiry times and ciphertexts. If it is
// listed itself, only older ones are returned.
[[nodiscard]] Answer<std::vector<ProposalRecord>> list_identical(Client& client, const kvstore::RuleBook& rules,
                                                                 const kvstore::Proposal& proposal,
                                                                 const crypto::Keyring& keyring);
// Returns the newest of these identical proposals that the caller's party approved, and that was then rejected or
// overtaken. A repeated request must not renew that approval. Returns null if the party has approved a pending one.
[[nodiscard]] const ProposalRecord* find_ended_approval(const std::vector<ProposalRecord>& identical);

// The result of a caller's own search for identical proposals, which saves reading them again.
struct KnownProposals {
    std::vector<ProposalRecord> records = {};
    bool may_join = true;  // If false, no other proposal gets the caller's approval.
};

// Proposes, or approves the oldest identical proposal that is pending. To make a key change safe to repeat, keep its
// revision fixed, and call find_applied_change() first, and again after Status::mismatch.
[[nodiscard]] Answer<StepOutcome> submit_proposal(Client& client, const kvstore::RuleBook& rules,
                                                  const kvstore::Proposal& proposal, const crypto::Keyring& keyring,
                                                  std::optional<KnownProposals> known = {});

// Succeeds without a step if the proposal has been executed, so a repeated call never executes it again.
[[nodiscard]] StepOutcome give_approval(Client& client, ProposalRecord record);
// Fails with Status::not_found if the caller's party has no approval to withdraw, as in a repeated call.
[[nodiscard]] StepOutcome withdraw_approval(Client& client, const ProposalRecord& record);
// Replaces any approval of the caller's party. A repeated call succeeds.
[[nodiscard]] StepOutcome reject_proposal(Client& client, const ProposalRecord& record);

}  // namespace loyal::client
