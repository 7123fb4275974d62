// FetchPeers does peer selection and flow control for a state transfer: which peer gets the next request, how large the
// request is, and when it times out (protocol rule S6). Windows and timeouts follow from a ConnectionEstimate per peer.
// The class does no I/O. Times are in milliseconds on a monotonic clock.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/connection_estimate.h"
#include "consensus/types.h"

namespace loyal::kvstore {

struct FetchPeerLimits {
    std::size_t requests_per_peer = 64;             // Limit on requests in flight to one peer.
    std::size_t requests_max = 1'024;               // Limit on requests in flight to all peers together.
    std::size_t bytes_max = std::size_t{16} << 20;  // Limit on the expected total size of all outstanding responses.
    // The next three fields bound how long a peer may be silent: in addition to its round trip, before its round trip
    // has been measured, and after backoff.
    std::uint64_t timeout_min_ms = 500;
    std::uint64_t timeout_first_ms = 1'000;
    std::uint64_t timeout_max_ms = 8'000;
    // How long to wait before sending requests again to a peer that lacked the checkpoint or timed out repeatedly.
    std::uint64_t retry_after_ms = 2'000;
    // A peer that sends more than this many unrequested state chunks is dropped from the transfer.
    std::size_t unsolicited_max = 64;
    // True if the caller reports partly received responses (FetchPeers::arriving). Otherwise a silent peer cannot be
    // told from one that is sending a large response, and gets as much time.
    bool reports_arrivals = true;
};

class FetchPeers {
 public:
    // A callback that returns true if the given peer is currently connected. Disconnected peers get no requests and do
    // not count as sources of the checkpoint. If the callback is empty, all peers count as connected.
    using IsLinked = std::function<bool(consensus::ReplicaIndex)>;
    FetchPeers(consensus::ReplicaIndex self, std::size_t replicas, FetchPeerLimits limits, IsLinked is_linked = {});

    // Merkle leaves do not contain the sizes of their records, so a response can be much larger than expected.
    struct ResponseSize {
        std::size_t expected = 0;
        std::size_t most = 0;
    };
    // Identifies a request.
    struct Ticket {
        consensus::ReplicaIndex peer;
        std::uint64_t number = 0;  // Increases with each request.
        std::uint64_t requested_ms = 0;
        bool is_first = false;  // True if no other request to the peer was outstanding.
        // Set by the caller if the response could also belong to an earlier request that timed out.
        bool is_repeat = false;
    };

    // Returns the peer with the emptiest window, or nullopt if no peer can take a request now. The peer `avoid` is
    // chosen only if no other peer is responding. Peers for which `taken` returns true are never chosen.
    [[nodiscard]] std::optional<consensus::ReplicaIndex> pick(
        std::optional<consensus::ReplicaIndex> avoid, std::uint64_t now_ms,
        const std::function<bool(consensus::ReplicaIndex)>& taken);
    // Returns the size of response at which a request to this peer should aim.
    [[nodiscard]] std::size_t request_bytes(consensus::ReplicaIndex id) const;
    // Returns the sum of the windows of all usable peers.
    [[nodiscard]] std::size_t windows_bytes() const;

    [[nodiscard]] Ticket request_sent(consensus::ReplicaIndex id, ResponseSize size, std::uint64_t now_ms);
    // Records that a part of a large message has arrived from the peer.
    void arriving(consensus::ReplicaIndex id, std::uint64_t now_ms) { peers_[id.value].arriving_ms = now_ms; }
    // Records a valid response of `bytes`. The request may have timed out already.
    void answered(const Ticket& ticket, std::size_t bytes, std::uint64_t now_ms);
    // Returns true if an outstanding request should be given to another peer. The caller then calls late().
    [[nodiscard]] bool is_overdue(const Ticket& ticket, std::uint64_t now_ms) const;
    void late(const Ticket& ticket, std::uint64_t now_ms);
    // Abandons a request without penalizing the peer. Its response may still arrive.
    void forgotten(const Ticket& ticket);
    // Records the response that the peer lacks the checkpoint. A slow refusal also counts as a timeout.
    void refused(const Ticket& ticket, std::uint64_t now_ms);
    // Records a stall of this process, which makes the durations of all earlier requests unknown.
    void stalled() { last_before_stall_ = tickets_; }
    // Records that a peer sent a state chunk that was not requested. Returns true if the peer has sent too many such
    // chunks.
    [[nodiscard]] bool unsolicited(consensus::ReplicaIndex id);

    void drop(consensus::ReplicaIndex id);
    void has_no_checkpoint(consensus::ReplicaIndex id, std::uint64_t now_ms);
    // Call this when the transfer switches to another checkpoint. Peers that lacked the old checkpoint may have the new
    // one, and are asked immediately unless they have timed out.
    void retarget();
    // If every connected peer has been dropped for sending invalid responses, readmits all dropped peers. Without this,
    // the state transfer could never finish.
    void forgive_if_all_are_dropped();

    [[nodiscard]] bool dropped(consensus::ReplicaIndex id) const;
    [[nodiscard]] bool known(consensus::ReplicaIndex peer) const;
    // Returns true if all peers that can presumably serve the checkpoint could be faulty. A peer does not count if it
    // is disconnected, was dropped from the transfer, reported that it lacks the checkpoint, or timed out repeatedly.
    [[nodiscard]] bool too_few_serve() const;
    // Returns true if all available peers have reported that they do not have the checkpoint. A peer is available if it
    // is connected and has not been dropped from the transfer. Returns false if no peer is available.
    [[nodiscard]] bool nobody_has_it() const;
    [[nodiscard]] std::size_t dropped_count() const;
    [[nodiscard]] std::uint64_t unsolicited_count() const { return unsolicited_; }

 private:
    // An outstanding request. A peer responds in order, so the request waits for the earlier ones.
    struct Flight {
        std::size_t expected_bytes = 0;
        std::size_t surprise_bytes = 0;  // The largest possible size of this response or of an earlier one.
        std::uint64_t ahead_bytes = 0;   // The size of the earlier responses that have arrived since it was sent.
        std::uint64_t advanced_ms = 0;   // When it was sent, or when the last earlier response arrived.
        unsigned backoff = 0;            // How many times its timeout is doubled.
    };
    struct Peer {
        bool dropped = false;
        bool without = false;  // True if the peer has reported that it does not have the checkpoint.
        ConnectionEstimate connection;
        std::map<std::uint64_t, Flight> flights;  // By Ticket::number.
        std::size_t flight_bytes = 0;             // The sum of their expected sizes.
        // The limit on `flights`. It grows by one with each response, and is halved on each timeout.
        std::size_t requests_max = 0;
        std::uint64_t earned_bytes = 0;  // Bytes received since the last timeout, which limit the window (slow start).
        std::uint64_t answered_ms = 0, arriving_ms = 0;
        std::uint64_t rest_until_ms = 0;   // The peer gets no requests before this time.
        std::uint64_t spare_until_ms = 0;  // Before this time it gets requests only if no other peer responds.
        unsigned lateness = 0;             // The number of consecutive rounds of requests that timed out.
        std::uint64_t round_end = 0;       // Timeouts of tickets up to this number belong to a counted round.
        std::uint64_t newest_late = 0;     // The highest number of a ticket that timed out.
        std::size_t owes = 0;              // The number of abandoned requests whose responses may still arrive.
        std::size_t unsolicited = 0;
    };
    [[nodiscard]] bool usable(consensus::ReplicaIndex peer) const {
        return peer != self_ && !peers_[peer.value].dropped && (!is_linked_ || is_linked_(peer));
    }
    [[nodiscard]] std::size_t faults() const { return (peers_.size() - 1) / 3; }
    // Returns true if a usable peer other than `id` has the checkpoint and has not timed out since its last response.
    [[nodiscard]] bool another_responds(consensus::ReplicaIndex id) const;
    [[nodiscard]] std::uint64_t round_trip_ms(std::uint64_t own_us) const;
    [[nodiscard]] std::size_t window_bytes(const Peer& peer) const;
    [[nodiscard]] std::uint64_t silence_ms(const Peer& peer) const;
    [[nodiscard]] std::uint64_t transfer_ms(consensus::ReplicaIndex id, const Flight& flight) const;
    void measure(const Ticket& ticket, std::size_t bytes, std::uint64_t now_ms);
    void compare_peers();
    // Removes a request from the outstanding ones. Returns false if it was not outstanding.
    bool land(const Ticket& ticket);

    consensus::ReplicaIndex self_;
    FetchPeerLimits limits_;
    IsLinked is_linked_;
    // The flow control state of each peer, by replica index. This replica's own entry is unused.
    std::vector<Peer> peers_;
    // The (f+1)-th best round trip and rate among the peers, or 0 until f+1 have been measured. They bound what a
    // Byzantine peer gains by training its own estimate.
    std::uint64_t usual_round_trip_us_ = 0, usual_bytes_per_ms_ = 0;
    std::size_t outstanding_ = 0;
    std::size_t outstanding_bytes_ = 0;
    std::uint64_t tickets_ = 0;
    std::uint64_t last_before_stall_ = 0;  // The number of the last ticket before the latest stall.
    std::size_t turn_ = 0;
    std::uint64_t unsolicited_ = 0;
};

}  // namespace loyal::kvstore
