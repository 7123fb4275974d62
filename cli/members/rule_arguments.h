// The arguments that describe a prefix rule, for `loyal rule` and `loyal propose rule`.
#pragma once

#include "cli/command.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::cli {

struct RuleArguments {
    std::string prefix;
    std::string kinds = "none";  // Comma-separated rule names. "none" removes the rule.
    std::size_t approvals = 0;
    std::vector<std::string> parties;
    bool journal = false;
    std::optional<std::string> journal_share;
    std::string deletes;  // "new", "all", or empty.
    TextForm form = TextForm::plain;

    void offer_prefix(CLI::App* command);
    void offer_kinds(CLI::App* command);
    [[nodiscard]] Answer<kvstore::PrefixRule> rule() const;
};

}  // namespace loyal::cli
