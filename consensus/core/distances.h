// Distances holds the estimate of each peer connection (base/connection_estimate.h), and combines the estimates into
// the values that the protocol's timers use (protocol rule W1). A Byzantine peer controls the estimate of its own
// connection, so each function states how it limits that influence.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/connection_estimate.h"
#include "consensus/core/setup.h"

namespace loyal::consensus {

class Distances {
 public:
    explicit Distances(const Setup& setup) : setup_(setup), peers_(setup.sources()) {}

    // These two functions ignore a peer from which this replica cannot fetch blocks, such as a learner.
    void add_round_trip(ReplicaIndex peer, std::uint64_t elapsed_us, std::uint64_t tick);
    void add_transfer(ReplicaIndex peer, std::uint64_t bytes, std::uint64_t elapsed_us);
    // Called on every tick. Stops counting the peers that no longer respond.
    void expire(std::uint64_t tick);

    // Returns true if `peer` may be sent a padded probe now, and then not again for 30 s.
    [[nodiscard]] bool take_probe_turn(ReplicaIndex peer, std::uint64_t tick);

    // Returns the estimate for one peer, which that peer can influence. `peer` must be below Setup::sources().
    [[nodiscard]] const ConnectionEstimate& of(ReplicaIndex peer) const { return peers_.at(peer.value).estimate; }
    [[nodiscard]] bool responds(ReplicaIndex peer) const { return peers_.at(peer.value).measured_tick.has_value(); }

    // Returns the smoothed round trip to the nearest quorum of responding members, or 0 if none is known. Byzantine
    // peers cannot raise it above the round trip to the most distant correct member.
    [[nodiscard]] std::uint64_t quorum_ms() const { return quorum_ms_; }
    // Returns the same for the shortest recent round trips, which do not grow with the load.
    [[nodiscard]] std::uint64_t quorum_least_us() const { return quorum_least_us_; }
    // Returns true if the network, and not the CPU or the disk, determines how long a round of votes takes.
    [[nodiscard]] bool is_wide_area() const;
    // Returns false until the round trips to a quorum have been measured. The network may then be local or not.
    [[nodiscard]] bool is_measured() const { return is_measured_; }
    // Returns the round trip that timeouts on `primary` allow for. It covers a quorum that needs distant members
    // because near ones withhold their votes. A Byzantine primary and its accomplices cannot raise it.
    [[nodiscard]] std::uint64_t reach_ms(ReplicaIndex primary) const;

    // Returns the round trip to `primary`, but at least that to the nearest quorum and at most the reach. No Byzantine
    // peer can raise it, whether or not the primary is correct.
    [[nodiscard]] std::uint64_t primary_ms(ReplicaIndex primary) const;

    // Returns the lowest rate at which a correct primary sends to this replica: the slowest supported uplink, shared
    // by all peers, and with half of it left for other traffic.
    [[nodiscard]] std::uint64_t lowest_bytes_per_ms() const;
    // Returns the rate at which `primary` could send, judged by the connections to the other members. It is the lowest
    // rate until f+1 of those have been measured.
    [[nodiscard]] std::uint64_t shared_bytes_per_ms(ReplicaIndex primary) const;
    // Returns the rate that timeouts allow for: the same, but at most limits::bytes_per_ms_min.
    [[nodiscard]] std::uint64_t expected_bytes_per_ms(ReplicaIndex primary) const;

 private:
    struct Peer {
        ConnectionEstimate estimate;
        std::optional<std::uint64_t> measured_tick;  // Tick of the latest round trip; nullopt if that is long ago.
        std::uint64_t next_probe_tick = 0;
    };
    using RoundTrip = std::uint64_t (ConnectionEstimate::*)() const;
    [[nodiscard]] std::vector<std::uint64_t> round_trips_us(RoundTrip kind, ReplicaIndex except) const;
    void combine();

    const Setup& setup_;
    std::vector<Peer> peers_;
    std::uint64_t quorum_ms_ = 0, quorum_least_us_ = 0;
    bool is_measured_ = false;
};

}  // namespace loyal::consensus
