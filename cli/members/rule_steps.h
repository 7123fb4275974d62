// Completes, describes and explains the actions of a proposal that set rules or erase records.
#pragma once

#include "cli/terminal/failure.h"
#include "client/client.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/proposal.h"

namespace loyal::cli {

// The last part of the error message for a revision that does not match.
inline constexpr const char* revision_numberings =
    ". Note that --revision takes the revision that `loyal get` shows, which is one less than the mod_revision of the "
    "gateway";

// Returns an empty list if the cluster does not support journals, or if a client, rather than the replicas, wrote the
// key that lists them.
[[nodiscard]] Answer<kvstore::JournalList> read_journaled_prefixes(client::Client& client);

// Sets `any_rule` only if the key needs it, so that the proposal permits no more than its author intends. The revision
// must be known.
[[nodiscard]] Answer<void> complete_erasure(client::Client& client, kvstore::RecordErasure& erasure);

// Returns the clauses that tell an approver what the rule's options do, each with a leading semicolon.
[[nodiscard]] std::string rule_options_text(const kvstore::PrefixRule& rule);
// `key` is the key as it is shown.
[[nodiscard]] std::string erasure_text(const kvstore::RecordErasure& erasure, const std::string& key);

// Fails if the replicas refused the step because of a rule or an erasure, and named the cause.
[[nodiscard]] Answer<void> check_rule_step(const client::WriteResult& result, const kvstore::Proposal& proposal,
                                           bool is_new);

}  // namespace loyal::cli
