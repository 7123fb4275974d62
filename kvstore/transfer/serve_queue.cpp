#include "kvstore/transfer/serve_queue.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::kvstore {

static_assert(ServeQueue::backlog_bytes_max + ServeQueue::reading_max * limits::state_chunk_bytes_max <
              limits::peer_outbound_bytes_max);

void ServeQueue::push(consensus::ReplicaIndex peer, consensus::StateRequest request) {
    std::deque<consensus::StateRequest>& waiting = requesters_[peer].waiting;
    if (waiting.size() == waiting_max) {
        waiting.pop_front();
    }
    waiting.push_back(std::move(request));
}

std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> ServeQueue::take(
    const std::function<std::size_t(consensus::ReplicaIndex)>& backlog) {
    std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> due;
    for (auto& [peer, requester] : requesters_) {
        while (!requester.waiting.empty() && requester.reading < reading_max && backlog(peer) < backlog_bytes_max) {
            due.emplace_back(peer, std::move(requester.waiting.front()));
            requester.waiting.pop_front();
            ++requester.reading;
        }
    }
    return due;
}

void ServeQueue::served(consensus::ReplicaIndex peer) {
    std::size_t& reading = requesters_[peer].reading;
    reading -= std::min<std::size_t>(reading, 1);
}

}  // namespace loyal::kvstore
