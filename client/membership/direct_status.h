// Requests the status of one replica over a connection of its own.
//
// A Client cannot do this for a learner. It talks only to members, and drops the connection to a replica whose epoch it
// cannot verify.
#pragma once

#include <chrono>

#include "client/client.h"
#include "client/replica_link.h"

namespace loyal::client {

// Makes one attempt, and waits for the replica for at most `timeout` plus three round trips. The result has no
// replica ID.
[[nodiscard]] ReplicaStatus query_status_directly(ReplicaLinkOptions replica, std::chrono::milliseconds timeout);

}  // namespace loyal::client
