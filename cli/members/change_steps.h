// Implements the `loyal members` commands that propose, approve and withdraw a membership change. `approve` and
// `withdraw` pass a proposal that starts no epoch to proposal_steps.h.
#pragma once

#include "cli/members/change_arguments.h"
#include "cli/members/change_progress.h"
#include "cli/terminal/connection.h"
#include "client/proposals/proposal_records.h"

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

// The arguments of `loyal members approve`, `wait` and `withdraw`, and of the subcommands of `loyal proposals`.
struct ChangeChoice : WaitOptions {
    // The ID of the change, or a prefix of it. Without `yes`, it may be empty if only one change is pending.
    std::string id;
    bool yes = false;
    bool repeat = false;      // --repeat: with `yes`, a put is approved even if the key has had its value.
    bool narrow = false;      // --narrow: with `yes`, a revocation succeeds even if another grant gives the access.
    bool only_waits = false;  // If true, approve_change() follows the change without approving it.
};

[[nodiscard]] Answer<Exit> approve_change(const Globals& globals, const ChangeChoice& choice);
[[nodiscard]] Answer<Exit> withdraw_change(const Globals& globals, const ChangeChoice& choice);
// Only a proposal that starts no epoch can be rejected.
[[nodiscard]] Answer<Exit> reject_change(const Globals& globals, const ChangeChoice& choice);

// ---- The parts that both kinds of proposal share

// Asks the user to confirm the approval of the change with the full `id`, which `text` describes, unless --yes has.
[[nodiscard]] Answer<void> confirm_approval(const Globals& globals, const ChangeChoice& choice, const std::string& id,
                                            const std::string& text);
// `state` is that of the change after the withdrawal, and `approvers` are the parties whose approvals remain.
[[nodiscard]] Exit report_withdrawal(const Globals& globals, const std::string& id, client::ProposalState state,
                                     const std::vector<std::string>& approvers);
[[nodiscard]] tl::unexpected<Failure> refuse_decided_change();

}  // namespace loyal::cli
