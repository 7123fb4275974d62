// Connections is a snapshot of a client's connections to the replicas (Client::connections).
#pragma once

#include <cstddef>
#include <cstdint>

namespace loyal::client {

struct Connections {
    std::uint32_t epoch = 0;  // The newest membership epoch that the client knows. The counts refer to its members.
    std::size_t replicas = 0, quorum = 0;
    std::size_t open = 0;
    // Number of replicas whose latest connection attempt failed. A connection that has just closed does not count until
    // an attempt to reopen it has failed.
    std::size_t unreachable = 0;
    // The round trip to the most distant replica as measured by handshakes and responses, ignoring the f slowest
    // because they may be faulty. It is at most 1 s, and 0 on a local network or until a replica has responded.
    std::uint64_t round_trip_ms = 0;
    std::size_t rejecting = 0;  // Number of the unreachable replicas that respond, but reject the handshake's key.
};

}  // namespace loyal::client
