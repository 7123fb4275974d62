// BlockRequests limits the memory that each peer occupies with responses to its requests for committed blocks (FETCH,
// protocol rule N10). The size of a response is unknown until the log has been read, because its first block may exceed
// the limit in the request. Each read therefore reserves a whole frame, and a request waits until that fits beside the
// peer's other reads and unsent responses. It waits outside the core, so it keeps no uncommitted blocks alive.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "consensus/input_effect.h"
#include "replica/node/outstanding_fetches.h"
#include "replica/node/quorum_first.h"

namespace loyal::replica {

class BlockRequests {
 public:
    static constexpr std::size_t peer_bytes_max = std::size_t{12} << 20U;
    static_assert(limits::frame_bytes_max <= peer_bytes_max && peer_bytes_max <= limits::peer_outbound_bytes_max);

    // Queues a request. Returns false, and drops it, if too many of the sender's requests are waiting.
    [[nodiscard]] bool add(consensus::Received request) {
        std::deque<consensus::Received>& waiting = peers_[request.from].waiting;
        if (waiting.size() >= OutstandingFetches::open_max) {
            return false;
        }
        waiting.push_back(std::move(request));
        return true;
    }
    // Removes and returns the oldest request of a peer that has space for another response, or nullopt if there is
    // none. If that request leads to a log read, call begin_read() before the next call.
    [[nodiscard]] std::optional<consensus::Received> take(ProposalQueues& queues) {
        for (auto& [index, peer] : peers_) {
            const std::size_t reserved = (peer.reads + 1) * limits::frame_bytes_max;
            if (!peer.waiting.empty() && reserved + queues.backlog(index, wire::SendClass::bulk) <= peer_bytes_max) {
                consensus::Received request = std::move(peer.waiting.front());
                peer.waiting.pop_front();
                return request;
            }
        }
        return std::nullopt;
    }
    void begin_read(consensus::ReplicaIndex to) { ++peers_[to].reads; }
    // Releases a reservation. The response, if there is one, must be in the connection's queue before the next take().
    void end_read(consensus::ReplicaIndex to) {
        std::size_t& reads = peers_[to].reads;
        reads -= std::min<std::size_t>(reads, 1);
    }
    [[nodiscard]] bool has_waiting() const {
        return std::ranges::any_of(peers_, [](const auto& entry) { return !entry.second.waiting.empty(); });
    }

 private:
    struct Peer {
        std::deque<consensus::Received> waiting;
        std::size_t reads = 0;
    };
    std::map<consensus::ReplicaIndex, Peer> peers_;
};

}  // namespace loyal::replica
