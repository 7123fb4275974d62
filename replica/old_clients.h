// Recognizes the requests of clients whose release is no longer supported (protocol rule C7).
#pragma once

#include <optional>

#include "wire/client_messages.h"

namespace loyal::replica {

// Returns the refusal that the replica `self` sends if `request` lacks a flag that every client since release 0.6.0
// sets. Otherwise returns nullopt.
[[nodiscard]] std::optional<wire::Refusal> refusal_of_old_client(const wire::ClientMessage& request,
                                                                 consensus::ReplicaIndex self);

}  // namespace loyal::replica
