// Recognizes the requests of clients whose release is no longer supported (protocol rule C7).
#pragma once

#include <optional>

#include "wire/client_messages.h"

namespace loyal::replica {

inline constexpr const char* old_client_text =
    "clients before release 0.7.0 are no longer supported; upgrade the client";

// Returns the refusal that the replica `self` sends if `request` lacks a flag that every client since release 0.7.0
// sets. Otherwise returns nullopt, and also for a watch, which WatchHub refuses with a message of its own.
[[nodiscard]] std::optional<wire::Refusal> refusal_of_old_client(const wire::ClientMessage& request,
                                                                 consensus::ReplicaIndex self);

}  // namespace loyal::replica
