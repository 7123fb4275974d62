// Finds out why a replica is not ready for a membership change.
#pragma once

#include "cli/members/approver.h"

namespace loyal::cli {

struct AwaitedReplica {
    std::string reason;  // A fixed name for scripts (README.md).
    std::string why;     // The cause and the remedy, as a sentence without its subject.
    std::optional<std::uint64_t> bytes = {}, bytes_left = {};
};

// Checks that `answer`, from the client port of `member`, is that of the member or of the replica that it replaces.
[[nodiscard]] std::optional<AwaitedReplica> client_port_problem(const ApproverClient& approver,
                                                                const MembersSnapshot& snapshot,
                                                                const consensus::Member& member,
                                                                const Result<net::EpochAnswer>& answer);
// Describes the status that a learner reports.
[[nodiscard]] AwaitedReplica awaited_learner(const MemberStatus& status);
// Returns why `member` of the approved change is not ready, or nullopt if it is a current member without a known
// problem. Contacts a learner.
[[nodiscard]] std::optional<AwaitedReplica> why_not_ready(const ApproverClient& approver,
                                                          const MembersSnapshot& snapshot,
                                                          const consensus::Member& member);

}  // namespace loyal::cli
