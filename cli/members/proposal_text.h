// Formats prefix rules and the proposals that start no epoch as text and as JSON. The functions do no I/O.
#pragma once

#include "cli/terminal/output.h"
#include "client/proposals/proposal_records.h"
#include "consensus/configuration.h"
#include "crypto/keyring.h"

namespace loyal::cli {

using client::ProposalList;
using client::ProposalRecord;
using client::ProposalState;

// Describes a rule without its prefix, such as "write-once, approved by 2 of org-a, org-b, org-c".
[[nodiscard]] std::string rule_text(const kvstore::PrefixRule& rule);

// Returns true if `loyal proposals` lists the proposal without --past.
[[nodiscard]] bool is_outstanding(const ProposalRecord& record);

struct ProposalFormatter {
    consensus::Configuration configuration;
    kvstore::RuleBook rules;
    crypto::Keyring keyring = {};  // Decrypts proposed values.
    // If true, `differences` cuts long values. Never set it for a proposal that the user is about to approve.
    bool abbreviates = false;

    // Returns one line for each action. The list must be complete, because approvers review it before they sign.
    [[nodiscard]] std::vector<std::string> differences(const ProposalRecord& record,
                                                       Audience audience = Audience::person) const;
    // Returns a heading with the ID and the expiry time, the differences, and the proposer.
    [[nodiscard]] std::string text(const ProposalRecord& record) const;
    // Returns one line with the approvals and the state.
    [[nodiscard]] std::string progress(const ProposalRecord& record) const;
    // Returns the fields of change_json() that do not describe the configuration, and those of a key change.
    [[nodiscard]] Json json(const ProposalRecord& record) const;
};

}  // namespace loyal::cli
