// OutstandingFetches counts the unanswered block requests (FETCH) sent to each peer, so that unsolicited responses
// (BLOCKS) can be dropped before decoding. Such a response could otherwise force the replica to verify thousands of
// valid but useless signatures (protocol rule N10). The count is capped. Without a cap, lost requests would add up and
// allow the peer to send any number of responses.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "consensus/input_effect.h"

namespace loyal::replica {

class OutstandingFetches {
 public:
    // Maximum number of unanswered requests counted per peer.
    static constexpr std::size_t open_max = consensus::ServeCommitted::pipelined_max + 8;

    explicit OutstandingFetches(std::size_t replicas) : open_(replicas, 0) {}

    void sent(consensus::ReplicaIndex to, const consensus::PeerMessage& message) {
        const auto* fetch = std::get_if<consensus::Fetch>(&message);
        if (fetch != nullptr && fetch->what != consensus::Fetch::What::new_view) {
            open_[to.value] = std::min(open_[to.value] + 1, open_max);
        }
    }
    // Records a response from this peer. Returns false if no request to the peer was outstanding.
    [[nodiscard]] bool answered(consensus::ReplicaIndex from) {
        const bool any = open_[from.value] > 0;
        open_[from.value] -= any ? 1 : 0;
        return any;
    }

 private:
    std::vector<std::size_t> open_;  // Number of unanswered requests, by replica index.
};

}  // namespace loyal::replica
