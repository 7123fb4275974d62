#include "client/replica_distances.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

namespace loyal::client {

using consensus::ReplicaIndex;

namespace {

// A replica counts as distant if its round trip is at least `distant_us`. Once a replica has been measured as near,
// `distant_again_us` applies instead, because a busy machine also responds slowly.
constexpr std::uint64_t distant_us = 4'000, distant_again_us = 20'000;
constexpr std::uint64_t fresh_probe_intervals = 3;
constexpr std::uint64_t latencies_per_probe = 8;
constexpr std::size_t initial_congestion_window_bytes = 14'000;

}  // namespace

std::uint64_t slow_start_ms(std::size_t bytes, std::uint64_t round_trip_ms) {
    const std::size_t windows = bytes / initial_congestion_window_bytes;
    return windows == 0 ? 0 : static_cast<std::uint64_t>(std::bit_width(windows)) * round_trip_ms;
}

// ---- Measurements

void ReplicaDistances::add_round_trip(Peer& peer, std::uint64_t elapsed_us, bool may_raise) {
    const bool is_first = !peer.estimate.has_round_trip();
    peer.estimate.add_round_trip(elapsed_us);
    const std::uint64_t least_us = peer.estimate.least_us();
    peer.least_us = is_first || may_raise ? least_us : std::min(peer.least_us, least_us);
    peer.was_near = peer.was_near || least_us < distant_us;
    combine();
}

void ReplicaDistances::add_handshake(ReplicaIndex replica, std::uint64_t round_trip_us) {
    add_round_trip(peers_.at(replica.value), round_trip_us, false);
}

void ReplicaDistances::add_response(ReplicaIndex replica, std::uint64_t sent_ms, std::uint64_t now_ms) {
    Peer& peer = peers_.at(replica.value);
    if (sent_ms > now_ms) {
        return;
    }
    const std::uint64_t elapsed_us = std::min(now_ms - sent_ms, ConnectionEstimate::round_trip_us_max / 1'000) * 1'000;
    const bool is_slow = elapsed_us >= 2 * peer.least_us + distant_again_us;
    if (is_slow && peer.received_ms == 0 && peer.estimate.has_round_trip() && probe_every_ms_ != 0) {
        // The first probe took much longer than the handshake. Either the replica paused, or a proxy completed the
        // handshake. Only a probe that is sent after this response can tell.
        if (!peer.responded_ms) {
            peer.responded_ms = now_ms;
            want_probe(replica);
        }
        if (sent_ms < *peer.responded_ms) {
            return;
        }
        peer.estimate = {};
    }
    const bool is_first = peer.received_ms == 0;
    peer.received_ms = std::max(peer.received_ms, sent_ms);
    if (!loaded_ && is_slow && !is_first && peer.probed_ms == sent_ms) {
        want_probe(replica);  // Find out quickly whether the distance has changed.
    } else if (loaded_ && elapsed_us >= peer.least_us + peer.least_us / 8 + distant_again_us &&
               (!peer.probed_ms || now_ms >= *peer.probed_ms + probe_every_ms_)) {
        want_probe(replica);  // This response cannot raise the distance, but a probe's response may.
    }
    if (peer.responded_ms == now_ms && !is_first) {
        // Responses that arrive together are one sample.
        if (!loaded_) {
            peer.least_us = std::min(peer.estimate.least_us(), elapsed_us);
            combine();
        }
        return;
    }
    peer.responded_ms = now_ms;
    add_round_trip(peer, elapsed_us, !loaded_);
}

void ReplicaDistances::add_transfer(ReplicaIndex replica, std::size_t bytes, std::uint64_t elapsed_ms) {
    const std::uint64_t sending_ms = elapsed_ms - std::min(elapsed_ms, distance_ms(replica));
    peers_.at(replica.value).estimate.add_transfer(bytes, sending_ms * 1'000);
}

void ReplicaDistances::remove(ReplicaIndex replica) {
    peers_.at(replica.value) = {};
    combine();
}

// Takes the q-th smallest value, but always leaves out as many of the largest as there can be Byzantine replicas.
void ReplicaDistances::combine() {
    std::vector<std::uint64_t> distances, least, overdue;
    has_distant_ = false;
    for (std::uint16_t id = 0; id < quorum_.n; ++id) {
        if (const Peer& peer = peers_.at(id); peer.estimate.has_round_trip()) {
            distances.push_back(distance_ms(ReplicaIndex(id)));
            least.push_back(peer.least_us);
            overdue.push_back(peer.estimate.overdue_us() / 1'000);
            has_distant_ = has_distant_ || distances.back() != 0;
        }
    }
    const std::size_t measured = least.size();
    const std::size_t rank = std::min<std::size_t>(quorum_.q, measured - std::min<std::size_t>(measured, quorum_.fb));
    distance_ms_ = nth_smallest(std::move(distances), rank);
    least_us_ = nth_smallest(std::move(least), rank);
    overdue_ms_ = nth_smallest(std::move(overdue), rank);
}

// ---- Probes

// The primary controls the write latency, so its effect on the probe interval is capped.
void ReplicaDistances::pace_probes(std::uint64_t latency_ms) {
    const std::uint64_t counted_ms = std::min(latency_ms, least_probe_every_ms_);
    probe_every_ms_ = std::max(least_probe_every_ms_, latencies_per_probe * counted_ms);
}

void ReplicaDistances::want_probes(std::uint64_t age_ms, std::uint64_t now_ms) {
    const auto is_recent = [&](const std::optional<std::uint64_t>& at_ms) { return at_ms && now_ms < *at_ms + age_ms; };
    for (std::uint16_t id = 0; id < quorum_.n; ++id) {
        if (!is_recent(peers_.at(id).responded_ms) && !is_recent(peers_.at(id).probed_ms)) {
            want_probe(ReplicaIndex(id));
        }
    }
}

ReplicaSet ReplicaDistances::take_probes(std::uint64_t now_ms) {
    if (wanted_ != 0) {
        for (const ReplicaIndex replica : members_of(wanted_)) {
            peers_.at(replica.value).probed_ms = now_ms;
        }
    }
    return std::exchange(wanted_, 0);
}

bool ReplicaDistances::is_fresh(std::uint64_t now_ms) const {
    const auto fresh = std::ranges::count_if(peers_, [&](const Peer& peer) {
        return peer.received_ms != 0 && peer.responded_ms &&
               now_ms < *peer.responded_ms + fresh_probe_intervals * probe_every_ms_;
    });
    return probe_every_ms_ == 0 || static_cast<std::size_t>(fresh) >= quorum_.w;
}

bool ReplicaDistances::has_received(ReplicaIndex replica, std::uint64_t sent_ms) const {
    return probe_every_ms_ == 0 || peers_.at(replica.value).received_ms >= sent_ms;
}

// ---- Values of one replica

std::uint64_t ReplicaDistances::distance_ms(ReplicaIndex replica) const {
    const Peer& peer = peers_.at(replica.value);
    return peer.least_us >= (peer.was_near ? distant_again_us : distant_us) ? peer.least_us / 1'000 : 0;
}

std::uint64_t ReplicaDistances::response_ms(ReplicaIndex replica) const {
    return distance_ms(replica) == 0 ? 0 : peers_.at(replica.value).estimate.smoothed_us() / 1'000;
}

std::uint64_t ReplicaDistances::transfer_ms(ReplicaIndex replica, std::size_t bytes) const {
    if (!is_wide_area()) {
        return 0;
    }
    const std::uint64_t measured = peers_.at(replica.value).estimate.bytes_per_ms().value_or(0);
    return bytes / std::max(measured / 2, ConnectionEstimate::uplink_bytes_per_ms_min) +
           slow_start_ms(bytes, distance_ms_);
}

}  // namespace loyal::client
