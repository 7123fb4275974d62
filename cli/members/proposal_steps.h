// Proposes, approves, withdraws and rejects the proposals that start no epoch (protocol rule G24), and waits for them.
#pragma once

#include "cli/members/change_steps.h"
#include "cli/members/proposal_text.h"

namespace loyal::cli {

// Stands for the revision that the key of an erasure or a key change has when the proposal is made.
inline constexpr std::uint64_t present_revision = UINT64_MAX;

// The operations of `loyal propose`. `words` holds those that a membership change can carry too.
struct ProposedOperations : ProposeArguments {
    std::vector<kvstore::Action> on_records;       // Rules, erasures and key changes. Values are in plaintext.
    std::vector<consensus::ClientAction> revoked;  // The revocations that must end an access, for lack of --narrow.
    bool repeat = false;                           // --repeat: a put is proposed even if the key has had its value.
    bool once = false;                             // --once: a key change that has been applied is not proposed again.
};

// Proposes the operations and waits for them to take effect. If an identical proposal is pending, approves that one
// instead. Falls back to a membership change in state format 2.
[[nodiscard]] Answer<Exit> propose_operations(const Globals& globals, const ProposedOperations& operations);

// These four functions are the steps of change_driver.h.
[[nodiscard]] Answer<Exit> approve_proposal(const Globals& globals, const ChangeChoice& choice,
                                            ApproverClient& approver, const ProposalList& list,
                                            const ProposalRecord& record);
[[nodiscard]] Answer<Exit> await_proposal(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                                          const ProposalList& list, const ProposalRecord& record);
[[nodiscard]] Answer<Exit> withdraw_proposal(const Globals& globals, ApproverClient& approver,
                                             const ProposalRecord& record);
[[nodiscard]] Answer<Exit> reject_proposal(const Globals& globals, ApproverClient& approver, const ProposalList& list,
                                           const ProposalRecord& record);

// Returns a formatter for the client's current configuration. Without a usable --keyring, values stay encrypted.
[[nodiscard]] ProposalFormatter formatter_for(const Globals& globals, const client::Client& client,
                                              kvstore::RuleBook rules);

}  // namespace loyal::cli
