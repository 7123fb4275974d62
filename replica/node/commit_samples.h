// CommitSamples keeps a few of a replica's commit certificates for its status response, so that a client can prove a
// fork. A client can compare certificates only at the same height, and a replica on the losing side of a fork stops.
// The samples are therefore the newest certificates, and those near the last height that each peer has reported.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "consensus/input_effect.h"

namespace loyal::replica {

class CommitSamples {
 public:
    void persisting(const consensus::Persist& persist);
    // `peer` must be a member, which bounds the number of samples.
    void peer_reached(consensus::ReplicaIndex peer, consensus::Height height) { peer_heights_[peer] = height; }
    // Returns the encoded samples, as far as they fit into a status response.
    [[nodiscard]] std::vector<Bytes> encoded() const;

 private:
    [[nodiscard]] std::set<consensus::Height> sampled_heights(std::size_t newest) const;

    std::map<consensus::Height, consensus::Certificate> certificates_;
    std::map<consensus::ReplicaIndex, consensus::Height> peer_heights_;
};

}  // namespace loyal::replica
