// ReplicaDistances holds a Session's estimate of the connection to each replica, and combines the estimates into the
// values that its timers and windows use (protocol rule W3). A Byzantine replica controls the estimate of its own
// connection, so each function states how it limits that influence.
//
// Round trips come from handshakes, from reads, and from *probes*. A probe is a tiny read whose nonce holds the time of
// sending. It names an impossible epoch, so that a replica rejects it immediately. The response's content is ignored.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/connection_estimate.h"
#include "client/replica_set.h"
#include "consensus/quorum.h"
#include "wire/probe.h"

namespace loyal::client {

class ReplicaDistances {
 public:
    static constexpr std::uint64_t first_probe_nonce = wire::first_probe_nonce;

    // `quorum` must outlive this object. With `probe_every_ms` = 0, no probe is ever due.
    ReplicaDistances(const consensus::Quorum& quorum, std::uint64_t probe_every_ms)
        : quorum_(quorum), least_probe_every_ms_(probe_every_ms), probe_every_ms_(probe_every_ms) {}

    // ---- Measurements
    void add_handshake(consensus::ReplicaIndex replica, std::uint64_t round_trip_us);
    // Records the response to a small request. Does nothing if `sent_ms` is in the future.
    void add_response(consensus::ReplicaIndex replica, std::uint64_t sent_ms, std::uint64_t now_ms);
    // Records that a large result arrived `elapsed_ms` after its request, with `bytes` requested up to and including
    // it.
    void add_transfer(consensus::ReplicaIndex replica, std::size_t bytes, std::uint64_t elapsed_ms);
    // Discards the estimate of a connection that has closed.
    void remove(consensus::ReplicaIndex replica);
    // While the session's own requests may be queueing, a long round trip does not count as distance.
    void set_loaded(bool loaded) { loaded_ = loaded; }

    // ---- Probes
    // Requests probes to the replicas that have neither responded nor been probed within `age_ms`.
    void want_probes(std::uint64_t age_ms, std::uint64_t now_ms);
    // Requests probes if the regular interval has passed.
    void refresh(std::uint64_t now_ms) { want_probes(probe_every_ms_, now_ms); }
    // Sets the probe interval from the latency of a write. A round of probes takes more messages than a write, so a
    // fixed interval would add the most load to a cluster that is already overloaded.
    void pace_probes(std::uint64_t latency_ms);
    // Requests a probe to one replica, to learn when everything sent to it so far has arrived.
    void want_probe(consensus::ReplicaIndex replica) { wanted_ |= probe_every_ms_ != 0 ? bit_of(replica) : 0; }
    // Returns the replicas to probe, and clears the requests.
    [[nodiscard]] ReplicaSet take_probes(std::uint64_t now_ms);
    // Returns true if f+1 replicas have responded recently, or if probes are off.
    [[nodiscard]] bool is_fresh(std::uint64_t now_ms) const;
    // Returns true if the replica has responded to a request sent at or after `sent_ms`, or if probes are off.
    // Connections deliver in order, so what was sent before then has left the send queue.
    [[nodiscard]] bool has_received(consensus::ReplicaIndex replica, std::uint64_t sent_ms) const;

    // ---- Combined values. Each is that of the farthest replica of the nearest quorum. Byzantine replicas cannot raise
    // it above the value of the farthest correct replica, nor lower it below that of the nearest.
    // Returns true if the network, and not the CPU or the disk, determines how long a request takes.
    [[nodiscard]] bool is_wide_area() const { return distance_ms_ != 0; }
    // Returns the shortest round trip, or 0 if the quorum is on a local network or has not been measured.
    [[nodiscard]] std::uint64_t distance_ms() const { return distance_ms_; }
    // Returns the shortest round trip, also on a local network.
    [[nodiscard]] std::uint64_t least_us() const { return least_us_; }
    // Returns the time after which responses to a small read are overdue, including the present load.
    [[nodiscard]] std::uint64_t overdue_ms() const { return overdue_ms_; }

    // ---- Values of one replica, which that replica can influence
    [[nodiscard]] std::uint64_t distance_ms(consensus::ReplicaIndex replica) const;
    // Returns the smoothed round trip, or 0 if the replica is on a local network or has not been measured.
    [[nodiscard]] std::uint64_t response_ms(consensus::ReplicaIndex replica) const;
    // Returns how long to allow for `bytes` from the replica, or 0 on a local network. The result never exceeds the
    // time on the slowest supported line.
    [[nodiscard]] std::uint64_t transfer_ms(consensus::ReplicaIndex replica, std::size_t bytes) const;
    [[nodiscard]] bool has_distant_replica() const { return has_distant_; }

 private:
    struct Peer {
        ConnectionEstimate estimate;
        std::uint64_t least_us = 0;  // Unlike the estimate's own value, this one does not grow under lasting load.
        bool was_near = false;
        std::optional<std::uint64_t> responded_ms;  // The time of the latest response.
        std::uint64_t received_ms = 0;              // When the newest request that has a response was sent.
        std::optional<std::uint64_t> probed_ms;
    };
    void add_round_trip(Peer& peer, std::uint64_t elapsed_us, bool may_raise);
    void combine();

    const consensus::Quorum& quorum_;
    const std::uint64_t least_probe_every_ms_;
    std::uint64_t probe_every_ms_;
    std::array<Peer, limits::replicas_max> peers_{};
    ReplicaSet wanted_ = 0;
    bool loaded_ = false, has_distant_ = false;
    std::uint64_t distance_ms_ = 0, least_us_ = 0, overdue_ms_ = 0;
};

// Returns the extra time that TCP's slow start needs to send `bytes` on an idle connection with this round trip.
[[nodiscard]] std::uint64_t slow_start_ms(std::size_t bytes, std::uint64_t round_trip_ms);

}  // namespace loyal::client
