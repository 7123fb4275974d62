// Proposes, approves and withdraws a membership change, and waits for it.
#pragma once

#include "cli/members/change_arguments.h"
#include "cli/members/change_driver.h"

namespace loyal::cli {

struct ProposeArguments : WaitOptions {
    ChangeArguments words;
    std::string within = "24h";  // --within: how long the proposal stays open before it expires.
    bool unproven_approvers = false;
};

// Proposes a membership change and waits for it to take effect. If an identical proposal is already pending, approves
// that one instead.
[[nodiscard]] Answer<Exit> propose_change(const Globals& globals, const ProposeArguments& arguments);
[[nodiscard]] Answer<Exit> propose_change(const Globals& globals, const ProposeArguments& arguments,
                                          ApproverClient& approver);
// Parses --within.
[[nodiscard]] Answer<std::uint64_t> lifetime_ms_of(const ProposeArguments& arguments);

// These three functions are the steps of change_driver.h for a pending membership change.
[[nodiscard]] Answer<Exit> approve_change(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                                          const MembersSnapshot& snapshot, const consensus::Proposal& proposal);
[[nodiscard]] Answer<Exit> await_change(const Globals& globals, const ChangeChoice& choice, ApproverClient& approver,
                                        const MembersSnapshot& snapshot, const consensus::Proposal& proposal);
[[nodiscard]] Answer<Exit> withdraw_change(const Globals& globals, ApproverClient& approver,
                                           const consensus::Proposal& proposal);

}  // namespace loyal::cli
