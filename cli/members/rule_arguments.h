// The arguments that describe a prefix rule, for `loyal rule` and `loyal propose rule`.
#pragma once

#include "cli/command.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::cli {

struct RuleArguments {
    std::string prefix;
    std::string kinds = "none";  // Comma-separated: write-once, creator-only, approved. "none" removes the rule.
    std::size_t approvals = 0;
    std::vector<std::string> parties;
    bool journal = false;
    // --journal-share: how much each organization (or client without one) may add to the journal, such as "1GiB" or
    // "unlimited". If unset, the limit stays unchanged.
    std::optional<std::string> journal_share;
    // --delete-keys: which keys below the prefix are deleted once the rule is approved: "new" (created after the
    // proposal) or "all". If empty, any key there makes the rule fail.
    std::string deletes;
    TextForm form = TextForm::plain;  // How the text of `prefix` encodes its bytes.

    // Adds the positional argument `prefix`, and the options that set `form`, to `command`.
    void offer_prefix(CLI::App* command);
    // Adds the positional argument `rules` (stored in `kinds`), and the options for `approvals` through `deletes`.
    void offer_kinds(CLI::App* command);
    [[nodiscard]] Answer<kvstore::PrefixRule> rule() const;
};

}  // namespace loyal::cli
