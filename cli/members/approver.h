// Adapts client/membership/ to the command line: selects the key, and gives each failure its exit code and remedy.
#pragma once

#include "cli/terminal/connection.h"
#include "client/membership/approver_client.h"
#include "client/membership/change_request.h"

namespace loyal::cli {

using client::ApproverClient;
using client::MembersSnapshot;
using client::MemberStatus;
using client::QueryTimeout;
using ChangeStep = kvstore::MembersStep::Kind;

// Creates a client with the key of client "admin", unless --as, --key or LOYAL_KEY selects another key.
[[nodiscard]] Answer<ApproverClient> open_approver(const Globals& globals);
// Sends a step of the membership change that leads to `next`. Fails unless its status is `ok`, `exists`, `mismatch` or
// `not_found`.
[[nodiscard]] Answer<kvstore::Status> take_step(ApproverClient& approver, ChangeStep step,
                                                const consensus::Configuration& next);
[[nodiscard]] Failure failure_of_change(const config::Cluster& cluster, const client::ChangeRefusal& refusal);

// Fails with exit code 1 and the code "upgrade_needed" unless the cluster has state format 3. Sends one request through
// consensus.
[[nodiscard]] Answer<void> require_shared_records(client::Client& client);

// Returns the failure (exit code 5) for a key that may not approve membership changes. The message lists the approvers.
[[nodiscard]] std::unexpected<Failure> refuse_no_approver(const consensus::Configuration& configuration);
// Lists the possible causes of Status::no_client for these actions. The replicas do not say which one applies.
[[nodiscard]] std::string why_inapplicable(const consensus::Actions& actions);

}  // namespace loyal::cli
