// GreedyClient: a malicious client with a valid key that tries to get a correct primary replaced (rule C2). The attack
// has two steps:
// 1. It fills its quota of pending requests at the primary with small request batches, so that a large batch does not
//    fit there.
// 2. It sends large batches only to the backup replicas, which then wait for the primary to order them.
#pragma once

#include <functional>
#include <utility>

#include "consensus/envelope.h"
#include "consensus/verifier.h"
#include "sim/devices/sim_signer.h"

namespace loyal::sim {

class GreedyClient {
 public:
    using Send = std::function<void(consensus::ReplicaIndex to, consensus::Envelope envelope)>;
    // Creates the attacking client. `share_bytes` is the per-client quota that it will exhaust: the maximum total size
    // of one client's pending requests at one replica.
    GreedyClient(const consensus::Membership& membership, const SimSigner& key, std::size_t share_bytes, Send send)
        : membership_(membership), key_(key), share_bytes_(share_bytes), send_(std::move(send)) {}

    void tick(consensus::ReplicaIndex primary, std::uint64_t wall_ms);

 private:
    [[nodiscard]] consensus::Envelope make(std::uint64_t session, std::uint64_t seq, std::size_t bytes,
                                           std::uint64_t wall_ms) const;

    const consensus::Membership& membership_;
    const SimSigner& key_;
    std::size_t share_bytes_;
    Send send_;
    std::uint64_t small_ = 0, large_ = 0;
};

}  // namespace loyal::sim
