// Checks that clients can reach the replicas that a membership change adds or moves. The members cannot check that,
// because a firewall may treat them differently from clients, so each approver does.
#pragma once

#include "cli/members/change_progress.h"

namespace loyal::cli {

inline constexpr const char* skip_client_ports_hint =
    "If only this machine is barred from the client port, use --skip-client-port-check";

// Waits until the caller may approve `next`. Fails with exit code 1 if it may not by the deadline, or on Ctrl-C.
[[nodiscard]] Answer<void> await_client_ports(ApproverClient& approver, const MembersSnapshot& snapshot,
                                              const consensus::Configuration& next, const Waiting& waiting);
// Returns the members that have been added or moved since `before` and do not respond, by replica ID.
[[nodiscard]] std::map<MemberNumber, AwaitedReplica> unreachable_new_members(const ApproverClient& approver,
                                                                             const MembersSnapshot& snapshot,
                                                                             const consensus::Configuration& before);

}  // namespace loyal::cli
