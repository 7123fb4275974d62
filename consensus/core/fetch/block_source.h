// BlockSource tracks one peer from which a lagging replica fetches ranges of blocks (protocol rule N10). It holds the
// unanswered requests, measures how quickly the peer responds, and decides how many requests may be outstanding. All
// times are in milliseconds since the core started.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/connection_estimate.h"
#include "consensus/core/fetch/backoff.h"
#include "consensus/input_effect.h"

namespace loyal::consensus {

struct RangeRequest {
    enum class Kind : std::uint8_t {
        bodies,
        headers,  // For blocks whose bodies this replica has, but cannot commit.
        probe,    // Like `headers`, but only measures the peer, and leaves the range to other requests.
    };
    Kind kind = Kind::bodies;
    Height from;
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;  // The expected size of the bodies.
    bool at_tip = false;      // True if the range is short because no peer offers more.
    std::uint64_t sent_ms = 0;
    // True if the range has been released for other requests. The response is still used if it arrives.
    bool late = false;
    [[nodiscard]] Height end() const { return from.plus(count); }
};

class BlockSource {
 public:
    struct Settings {
        std::uint64_t tick_ms = 0, heartbeat_ms = 0;
        std::size_t members = 0;
    };
    // `connection` must outlive this object.
    BlockSource(ReplicaIndex peer, const ConnectionEstimate& connection, const Settings& settings)
        : peer_(peer), connection_(connection), settings_(settings) {}

    // ---- Events
    void set_subject(const FetchBackoff::Subject& subject) {
        bodies_.backoff.set_subject(subject);
        headers_.backoff.set_subject(subject);
    }
    void sent(RangeRequest request, std::uint64_t now_ms);
    // Records that a chunk of a large message has arrived, which may be part of a response.
    void receives(std::uint64_t bytes, std::uint64_t now_ms);
    // Removes and returns the request to which `response` belongs, or nullopt if there is none. Earlier requests are
    // removed too, because a peer responds in order. `may_be_by_id` is true if the response contains a block that was
    // requested by its ID.
    [[nodiscard]] std::optional<RangeRequest> take(const Blocks& response, bool may_be_by_id, std::uint64_t now_ms);
    // Rates the response that take() has just matched. It settled `useful` heights of the request with `bytes` of
    // bodies. After a response of little use, the peer gets no request of that kind for `pause_ms`.
    void rate(const RangeRequest& request, std::uint64_t useful, std::uint64_t bytes, std::uint64_t pause_ms,
              std::uint64_t now_ms);
    // Releases the ranges of all outstanding requests, and counts a failure.
    void give_up(std::uint64_t now_ms);
    // Avoids the peer for a time that doubles with each failure.
    void failed(std::uint64_t now_ms);
    // Stops avoiding the peer. Its failures still count if it fails again.
    void forgive() { avoided_until_ms_ = 0; }
    // Calls give_up() if the requests or their responses seem to be lost. `others_ms` is the last time that data
    // arrived from any other peer.
    void expire(std::uint64_t others_ms, std::uint64_t now_ms);

    // ---- Queries
    [[nodiscard]] ReplicaIndex peer() const { return peer_; }
    [[nodiscard]] const std::deque<RangeRequest>& requests() const { return requests_; }
    // Returns the number of requests that are not late, and the oldest of them or null.
    [[nodiscard]] std::size_t outstanding() const;
    [[nodiscard]] const RangeRequest* oldest() const;
    [[nodiscard]] bool is_ready(RangeRequest::Kind kind, std::uint64_t now_ms) const;
    [[nodiscard]] bool is_measured() const { return latency_.has_round_trip() || connection_.has_round_trip(); }
    [[nodiscard]] bool is_avoided(std::uint64_t now_ms) const {
        return now_ms < avoided_until_ms_ || bodies_.backoff.waits(now_ms) || headers_.backoff.waits(now_ms);
    }
    [[nodiscard]] std::uint64_t failed_ms() const { return failed_ms_; }
    [[nodiscard]] std::uint64_t requested_ms() const { return requested_ms_; }
    [[nodiscard]] std::uint64_t last_received_ms() const { return last_received_ms_; }
    // Returns true if the oldest request has taken much longer than the idle peer `other` would need. `busy` peers
    // share this replica's downlink. The round trip counts for at most `wait_ms_max`.
    [[nodiscard]] bool is_outrun_by(const BlockSource& other, std::size_t busy, std::uint64_t wait_ms_max,
                                    std::uint64_t now_ms) const;

    // The size of the bodies that one request asks for, unless a single block is larger.
    static constexpr std::uint64_t request_bytes = 512U << 10U;

 private:
    struct Pace {
        std::uint64_t paused_until_ms = 0;
        FetchBackoff backoff;
    };
    [[nodiscard]] Pace& pace_of(RangeRequest::Kind kind) {
        return kind == RangeRequest::Kind::bodies ? bodies_ : headers_;
    }
    [[nodiscard]] std::uint64_t overdue_ms() const;
    [[nodiscard]] std::uint64_t silent_ms(std::uint64_t now_ms) const;
    [[nodiscard]] std::uint64_t grace_ms() const;
    [[nodiscard]] std::uint64_t lost_after_ms() const;
    void note_received(std::uint64_t now_ms);

    ReplicaIndex peer_;
    const ConnectionEstimate& connection_;
    Settings settings_;
    std::deque<RangeRequest> requests_;  // Oldest first.
    std::size_t depth_ = 1;              // The most requests that may be outstanding.
    // The time from a request to the first data of its response. Unlike a clock probe, it includes reading the log, and
    // non-voters can measure it too.
    ConnectionEstimate latency_;
    std::optional<std::uint64_t> timed_since_ms_;  // The start of the latency sample that is being taken.
    std::uint64_t bytes_per_ms_ = ConnectionEstimate::uplink_bytes_per_ms_min;  // Of the last large response.
    std::uint64_t requested_ms_ = 0, last_received_ms_ = 0;
    std::uint64_t turn_ms_ = 0;                   // The time since which the next response has been first in line.
    std::uint64_t last_turn_ms_ = 0;              // How long the last response was first in line.
    std::optional<std::uint64_t> arrived_bytes_;  // The size of the chunks since the last response, if there were any.
    Pace bodies_, headers_;                       // A probe counts as a request for headers.
    std::uint64_t failed_ms_ = 0, avoided_until_ms_ = 0;
    unsigned failures_ = 0;  // The number of recent failures.
    unsigned misses_ = 0;    // The number of calls of give_up() since the last response.
};

}  // namespace loyal::consensus
