// Determines which replicas can commit a block together. The input is each replica's report of its view and of the
// peers from which it receives messages. The result is only for status reports; the protocol does not use it.
//
// Counting connections is not enough. For example, in the Byzantine model with four replicas, each replica can be
// connected to two of its three peers, and yet no block can commit because no three replicas are all connected to each
// other.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "consensus/quorum.h"

namespace loyal::consensus {

using ReplicaBits = std::uint32_t;  // A set of replicas, with one bit per replica index.
static_assert(limits::replicas_max <= 32);

[[nodiscard]] constexpr ReplicaBits bit_of(std::size_t replica) {
    return ReplicaBits{1} << replica;
}

struct PeerParticipation {
    // The view in which the replica is operating: it has entered this view and has not started a view change.
    View view;
    bool votes = false;
    ReplicaBits receives_from = 0;  // The replicas from which this replica is receiving messages.
};

// Returns the set of replicas that can commit blocks together, or 0 if they are fewer than a quorum. The replicas in
// the set meet these conditions, where "connected" means that messages arrive in both directions:
// - All of them vote in the same view.
// - The set includes that view's primary, and all the others are connected to it.
// - In the Byzantine model, where votes are broadcast, each is connected to at least q-1 other replicas in the set,
//   where q is the quorum size. Together with its own vote, it then receives a quorum of votes.
//
// `participations` holds each replica's report, or nullopt if it sent none.
[[nodiscard]] ReplicaBits working_quorum(FaultModel model,
                                         const std::vector<std::optional<PeerParticipation>>& participations);

}  // namespace loyal::consensus
