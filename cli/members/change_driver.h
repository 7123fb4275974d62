// Runs `approve`, `wait`, `withdraw` and `reject` of `loyal members` and `loyal proposals`. An ID names a membership
// change (change_steps.h) or a proposal that starts no epoch (proposal_steps.h).
#pragma once

#include "cli/members/change_progress.h"
#include "client/proposals/proposal_records.h"

namespace loyal::cli {

enum class ChangeCommand : std::uint8_t { approve, wait, withdraw, reject };

struct ChangeChoice : WaitOptions {
    // The ID of the change, or a prefix of it. Without `yes`, it may be empty if only one change is pending.
    std::string id;
    bool yes = false;
    bool repeat = false;  // --repeat: with `yes`, a put is approved even if the key has had its value.
    bool narrow = false;  // --narrow: with `yes`, a revocation succeeds even if another grant gives the access.
};

[[nodiscard]] Answer<Exit> run_change_command(const Globals& globals, ChangeCommand command,
                                              const ChangeChoice& choice);

// ---- The parts that both kinds of proposal share

// Asks the user to confirm the approval of the change with the full `id`, which `text` describes, unless --yes has.
[[nodiscard]] Answer<void> confirm_approval(const Globals& globals, const ChangeChoice& choice, const std::string& id,
                                            const std::string& text);
// `state` is that of the change after the withdrawal, and `approvers` are the parties whose approvals remain.
[[nodiscard]] Exit report_withdrawal(const Globals& globals, const std::string& id, client::ProposalState state,
                                     const std::vector<std::string>& approvers);
[[nodiscard]] std::unexpected<Failure> refuse_decided_change();

}  // namespace loyal::cli
