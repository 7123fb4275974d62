// ServeQueue holds the peers' state requests until their connections can take the responses (protocol rule S6). A
// request is small and its response can be megabytes, so without the queue a peer could make this replica read the
// state much faster than it can send it, and overflow the connection's send queue. The class does no I/O.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "consensus/messages.h"

namespace loyal::kvstore {

class ServeQueue {
 public:
    // The limits per peer: waiting requests, responses being read, and the unsent bytes at which reading pauses.
    static constexpr std::size_t waiting_max = 128, reading_max = 8, backlog_bytes_max = std::size_t{4} << 20U;

    // Queues a request. If too many are waiting, drops the oldest, which a correct peer has given up on.
    void push(consensus::ReplicaIndex peer, consensus::StateRequest request);
    // Returns the requests whose responses should be read now. `backlog` returns a peer's unsent bytes.
    [[nodiscard]] std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> take(
        const std::function<std::size_t(consensus::ReplicaIndex)>& backlog);
    // Records that the response to a request from take() has been passed to the connection.
    void served(consensus::ReplicaIndex peer);

 private:
    struct Requester {
        std::deque<consensus::StateRequest> waiting;
        std::size_t reading = 0;
    };
    std::map<consensus::ReplicaIndex, Requester> requesters_;
};

}  // namespace loyal::kvstore
