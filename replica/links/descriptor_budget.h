// Divides the process's file descriptors among the replica's uses. Each port has its own cap, and the caps leave a
// reserve for storage and for the peers, so no number of incoming connections can make a file fail to open.
#pragma once

#include <cstddef>
#include <string>

#include "base/descriptor_limit.h"

namespace loyal::replica {

// The caps when descriptors are plentiful. The cap on clients is limits::client_connections_max.
inline constexpr std::size_t peer_handshakes_max = 64, client_handshakes_max = 128, http_connections_max = 64;

struct DescriptorBudget {
    // Reserved for the consensus log's segment files, a second state during recovery, and briefly opened files.
    std::size_t storage = 0;
    // Reserved for established peer connections, and for dialing and querying peers.
    std::size_t peers = 0;
    std::size_t peer_handshakes = 0;  // Cap on incoming peer connections that are not authenticated yet.
    std::size_t clients = 0;          // Cap on client connections, including those that are not authenticated yet.
    std::size_t client_spare = 0;     // Further handshakes on a full client port (LinkSetOptions::spare_handshakes).
    std::size_t http = 0;

    bool is_enough = true;  // If false, the replica must not start. The shares are then their minimums.
    std::string shortage;   // Describes the shortage and its remedy. Empty if every share has its full size.
};

[[nodiscard]] DescriptorBudget descriptor_budget(std::size_t members, const Descriptors& have = process_descriptors());

}  // namespace loyal::replica
