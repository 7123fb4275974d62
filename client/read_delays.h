// ReadDelays finds the replicas that hold up a client's reads much more than the others do (protocol rule R1).
//
// It keeps each replica's mean delay over the recent reads, in which a read that was not sent to the replica counts as
// no delay. A slow replica is left out until its mean has fallen, and is then asked again. The mean is thus the time
// that the replica has really cost, and stays bounded whichever reads it chooses to delay. There are no probes that it
// could treat differently.
#pragma once

#include <array>
#include <cstdint>

#include "client/replica_set.h"
#include "consensus/quorum.h"

namespace loyal::client {

class ReadDelays {
 public:
    using PerReplica = std::array<std::uint64_t, limits::replicas_max>;

    // Records one read, which each replica has held up for `late_ms`.
    void add(const PerReplica& late_ms, const consensus::Quorum& quorum);
    // At most f replicas are slow at a time, so the others are a quorum.
    [[nodiscard]] bool is_slow(consensus::ReplicaIndex replica) const { return (slow_ & bit_of(replica)) != 0; }
    [[nodiscard]] ReplicaSet slow() const { return slow_; }
    [[nodiscard]] std::uint64_t mean_ms(consensus::ReplicaIndex replica) const;

 private:
    PerReplica means_{};  // In fixed point.
    ReplicaSet slow_ = 0;
};

}  // namespace loyal::client
