#include "kvstore/transfer/fetch_peers.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::kvstore {

using consensus::ReplicaIndex;

namespace {

// After this many consecutive rounds of timeouts, a peer is paused and does not count as a source of the checkpoint.
constexpr unsigned lateness_paused = 3;
constexpr unsigned lateness_max = 4;  // Limits how often a timeout is doubled.
constexpr std::size_t first_requests_per_peer = 16;
constexpr std::size_t window_bytes_min = 128U << 10U;
constexpr std::size_t requests_per_window = 4;
// A window holds this much time's worth of data beyond the round trip, for the work at both ends.
constexpr std::uint64_t window_slack_ms = 100;
// A round trip up to this length is accepted even if the other peers are close.
constexpr std::uint64_t plausible_round_trip_us = 400'000;
// A response up to this size takes about one round trip.
constexpr std::size_t small_response_bytes = 16U << 10U;

}  // namespace

FetchPeers::FetchPeers(ReplicaIndex self, std::size_t replicas, FetchPeerLimits limits, IsLinked is_linked)
    : self_(self), limits_(limits), is_linked_(std::move(is_linked)), peers_(replicas) {
    for (Peer& peer : peers_) {
        peer.requests_max = std::min(first_requests_per_peer, limits_.requests_per_peer);
    }
}

bool FetchPeers::known(ReplicaIndex peer) const {
    return peer != self_ && peer.value < peers_.size();
}

bool FetchPeers::another_responds(ReplicaIndex id) const {
    for (ReplicaIndex other; other.value < peers_.size(); other = other.next()) {
        const Peer& peer = peers_[other.value];
        if (other != id && usable(other) && !peer.without && peer.lateness == 0) {
            return true;
        }
    }
    return false;
}

// ---- Windows

std::uint64_t FetchPeers::round_trip_ms(std::uint64_t own_us) const {
    const std::uint64_t most_us = std::max(plausible_round_trip_us, 2 * usual_round_trip_us_);
    return (usual_round_trip_us_ == 0 ? own_us : std::min(own_us, most_us)) / 1'000;
}

// The window covers the bandwidth-delay product plus a margin, so that a higher rate can be detected. The faulty peers
// together can occupy at most half of the total.
std::size_t FetchPeers::window_bytes(const Peer& peer) const {
    std::uint64_t bytes = window_bytes_min + peer.earned_bytes;
    if (const auto rate = peer.connection.bytes_per_ms()) {
        bytes = std::min(bytes, *rate * (round_trip_ms(peer.connection.least_us()) * 3 / 2 + window_slack_ms));
    }
    const std::size_t share = limits_.bytes_max / (2 * std::max<std::size_t>(faults(), 1));
    return std::min<std::size_t>(std::max<std::size_t>(bytes, window_bytes_min), share);
}

std::size_t FetchPeers::windows_bytes() const {
    std::size_t bytes = 0;
    for (ReplicaIndex id; id.value < peers_.size(); id = id.next()) {
        bytes += usable(id) ? window_bytes(peers_[id.value]) : 0;
    }
    return bytes;
}

std::size_t FetchPeers::request_bytes(ReplicaIndex id) const {
    return std::min(window_bytes(peers_[id.value]) / requests_per_window, limits::state_chunk_bytes_max / 2);
}

std::optional<ReplicaIndex> FetchPeers::pick(std::optional<ReplicaIndex> avoid, std::uint64_t now_ms,
                                             const std::function<bool(ReplicaIndex)>& taken) {
    if (outstanding_ >= limits_.requests_max || outstanding_bytes_ >= limits_.bytes_max) {
        return std::nullopt;
    }
    std::optional<ReplicaIndex> best;
    double best_fill = 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        const ReplicaIndex id(static_cast<std::uint16_t>((turn_ + i) % peers_.size()));
        const Peer& peer = peers_[id.value];
        if (!usable(id) || peer.rest_until_ms > now_ms || peer.flights.size() >= peer.requests_max || taken(id) ||
            ((id == avoid || peer.spare_until_ms > now_ms) && another_responds(id))) {
            continue;
        }
        const double fill = static_cast<double>(peer.flight_bytes) / static_cast<double>(window_bytes(peer));
        if (fill < 1 && (!best || best == avoid || (id != avoid && fill < best_fill))) {
            best = id;
            best_fill = fill;
        }
    }
    if (best) {
        turn_ = best->value + std::size_t{1};
    }
    return best;
}

// ---- Requests and responses

FetchPeers::Ticket FetchPeers::request_sent(ReplicaIndex id, ResponseSize size, std::uint64_t now_ms) {
    Peer& peer = peers_[id.value];
    const Ticket ticket{id, ++tickets_, now_ms, peer.flights.empty()};
    Flight flight{size.expected, size.most, 0, now_ms, 0};
    if (!peer.flights.empty()) {
        flight.surprise_bytes = std::max(size.most, peer.flights.rbegin()->second.surprise_bytes);
    }
    // A peer that timed out gets more time only if the others did too, which suggests that the network is slow.
    if (peer.lateness > 0 && another_responds(id)) {
        flight.surprise_bytes = 0;
    } else {
        flight.backoff = peer.lateness;
    }
    peer.flights.emplace(ticket.number, flight);
    peer.flight_bytes += size.expected;
    ++outstanding_;
    outstanding_bytes_ += size.expected;
    return ticket;
}

bool FetchPeers::land(const Ticket& ticket) {
    Peer& peer = peers_[ticket.peer.value];
    const auto found = peer.flights.find(ticket.number);
    if (found == peer.flights.end()) {
        return false;
    }
    peer.flight_bytes -= found->second.expected_bytes;
    outstanding_bytes_ -= found->second.expected_bytes;
    --outstanding_;
    peer.flights.erase(found);
    return true;
}

void FetchPeers::answered(const Ticket& ticket, std::size_t bytes, std::uint64_t now_ms) {
    Peer& peer = peers_[ticket.peer.value];
    const bool in_time = land(ticket);
    // A response that cannot be timed gives no sample (Karn's rule).
    if (!ticket.is_repeat && ticket.number > last_before_stall_) {
        measure(ticket, bytes, now_ms);
    }
    peer.answered_ms = now_ms;
    for (auto later = peer.flights.upper_bound(ticket.number); later != peer.flights.end(); ++later) {
        later->second.ahead_bytes += bytes;
        later->second.advanced_ms = now_ms;
    }
    peer.without = false;
    if (in_time) {
        peer.requests_max = std::min(peer.requests_max + 1, limits_.requests_per_peer);
        peer.earned_bytes += bytes;
        peer.lateness = 0;
        peer.spare_until_ms = 0;
        return;
    }
    peer.owes -= std::min<std::size_t>(peer.owes, 1);
    // A peer that has caught up with its requests was only delayed, for example by its disk. Peers respond in
    // order, so any earlier responses that are still missing were lost.
    if (ticket.number >= peer.newest_late) {
        peer.rest_until_ms = std::min(peer.rest_until_ms, now_ms);
        peer.spare_until_ms = std::min(peer.spare_until_ms, now_ms + limits_.retry_after_ms);
    }
}

void FetchPeers::measure(const Ticket& ticket, std::size_t bytes, std::uint64_t now_ms) {
    Peer& peer = peers_[ticket.peer.value];
    ConnectionEstimate& connection = peer.connection;
    const std::uint64_t took_us = (now_ms - ticket.requested_ms) * 1'000;
    const bool is_small = bytes <= small_response_bytes;
    if ((ticket.is_first && is_small) || took_us < connection.least_us()) {
        connection.add_round_trip(took_us);
    }
    // The response began to arrive one round trip after the request, or else directly after the previous response.
    const std::uint64_t earliest_ms = ticket.requested_ms + connection.least_us() / 1'000;
    if (!is_small || earliest_ms <= peer.answered_ms) {
        const std::uint64_t began_ms = std::min(std::max(earliest_ms, peer.answered_ms), now_ms);
        connection.add_transfer(bytes, (now_ms - began_ms) * 1'000);
    }
    compare_peers();
}

void FetchPeers::compare_peers() {
    std::vector<std::uint64_t> round_trips, rates;
    for (const Peer& peer : peers_) {
        if (!peer.dropped && peer.connection.has_round_trip()) {
            round_trips.push_back(std::max<std::uint64_t>(peer.connection.overdue_us(), 1));
        }
        if (const auto rate = peer.connection.bytes_per_ms(); rate && !peer.dropped) {
            rates.push_back(*rate);
        }
    }
    usual_round_trip_us_ = round_trips.size() > faults() ? nth_smallest(round_trips, faults() + 1) : 0;
    usual_bytes_per_ms_ = rates.size() > faults() ? nth_smallest(rates, rates.size() - faults()) : 0;
}

// ---- Timeouts

std::uint64_t FetchPeers::silence_ms(const Peer& peer) const {
    return peer.connection.has_round_trip() ? limits_.timeout_min_ms + round_trip_ms(peer.connection.overdue_us())
                                            : limits_.timeout_first_ms;
}

// Returns how long the response and the earlier ones may take to arrive: at half of the peer's rate, but at no less
// than a quarter of the usual one. The allowance for an unexpectedly large response is further limited to what the
// slowest supported line needs when all peers share it.
std::uint64_t FetchPeers::transfer_ms(ReplicaIndex id, const Flight& flight) const {
    const Peer& peer = peers_[id.value];
    const std::uint64_t sources = peers_.size() - (self_.value < peers_.size() ? 1U : 0U);
    const std::uint64_t share = ConnectionEstimate::uplink_bytes_per_ms_min / sources;
    std::uint64_t rate = std::max(peer.connection.bytes_per_ms().value_or(share), usual_bytes_per_ms_ / 2) / 2;
    // If at most f correct peers have been measured, the usual rate can be that of a Byzantine peer.
    if (rate < share / 2 && another_responds(id)) {
        rate = share / 2;
    }
    return (flight.ahead_bytes + flight.expected_bytes) / rate + flight.surprise_bytes / std::max(rate, share);
}

bool FetchPeers::is_overdue(const Ticket& ticket, std::uint64_t now_ms) const {
    const Peer& peer = peers_[ticket.peer.value];
    const Flight& flight = peer.flights.at(ticket.number);
    const std::uint64_t silence = std::min(silence_ms(peer) << flight.backoff, limits_.timeout_max_ms);
    const bool is_silent = now_ms >= std::max(flight.advanced_ms, peer.arriving_ms) + silence;
    return (is_silent && limits_.reports_arrivals) ||
           now_ms >= ticket.requested_ms + silence + (transfer_ms(ticket.peer, flight) << flight.backoff);
}

void FetchPeers::late(const Ticket& ticket, std::uint64_t now_ms) {
    forgotten(ticket);
    Peer& peer = peers_[ticket.peer.value];
    peer.requests_max = std::max<std::size_t>(1, peer.requests_max / 2);
    peer.earned_bytes /= 2;
    peer.newest_late = std::max(peer.newest_late, ticket.number);
    // One lost connection makes all outstanding requests time out, so they count as one round.
    if (ticket.number <= peer.round_end && peer.lateness > 0) {
        return;
    }
    peer.round_end = tickets_;
    peer.lateness = std::min(peer.lateness + 1, lateness_max);
    // A peer that keeps timing out gets requests less and less often, but is never dropped: it may be slow but correct.
    // While other peers respond, the pause must be long enough for the transfer to finish without waiting for this one.
    if (peer.lateness >= lateness_paused) {
        peer.rest_until_ms = now_ms + limits_.retry_after_ms;
        peer.spare_until_ms = peer.rest_until_ms + 2 * limits_.timeout_max_ms;
    }
}

void FetchPeers::forgotten(const Ticket& ticket) {
    const bool was_outstanding = land(ticket);
    LOYAL_ASSERT(was_outstanding, "a request must be completed only once");
    ++peers_[ticket.peer.value].owes;
}

// Without the penalty, a Byzantine peer could hold requests until just before their deadline in every pass.
void FetchPeers::refused(const Ticket& ticket, std::uint64_t now_ms) {
    Peer& peer = peers_[ticket.peer.value];
    if (now_ms > ticket.requested_ms + silence_ms(peer)) {
        late(ticket, now_ms);
    } else {
        forgotten(ticket);
    }
    --peer.owes;  // The refusal is the response that the peer owed.
    has_no_checkpoint(ticket.peer, now_ms);
}

// ---- Which peers take part

bool FetchPeers::unsolicited(ReplicaIndex id) {
    Peer& peer = peers_[id.value];
    if (peer.owes > 0) {
        --peer.owes;
        return false;
    }
    ++unsolicited_;
    return ++peer.unsolicited > limits_.unsolicited_max && !peer.dropped;
}

void FetchPeers::drop(ReplicaIndex id) {
    peers_[id.value].dropped = true;
}

void FetchPeers::has_no_checkpoint(ReplicaIndex id, std::uint64_t now_ms) {
    peers_[id.value].without = true;
    peers_[id.value].rest_until_ms = now_ms + limits_.retry_after_ms;
}

void FetchPeers::retarget() {
    for (Peer& peer : peers_) {
        if (std::exchange(peer.without, false) && peer.lateness == 0) {
            peer.rest_until_ms = 0;
        }
    }
}

void FetchPeers::forgive_if_all_are_dropped() {
    for (ReplicaIndex id; id.value < peers_.size(); id = id.next()) {
        if (usable(id)) {
            return;
        }
    }
    for (Peer& peer : peers_) {
        peer.dropped = false;
        peer.unsolicited = 0;
    }
}

bool FetchPeers::dropped(ReplicaIndex id) const {
    return peers_[id.value].dropped;
}

bool FetchPeers::too_few_serve() const {
    std::size_t count = 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        const bool serves = !peers_[i].without && peers_[i].lateness < lateness_paused;
        count += usable(ReplicaIndex(static_cast<std::uint16_t>(i))) && serves ? 1U : 0U;
    }
    return count <= faults();
}

bool FetchPeers::nobody_has_it() const {
    bool anybody = false;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        const ReplicaIndex id(static_cast<std::uint16_t>(i));
        if (usable(id)) {
            if (!peers_[i].without) {
                return false;
            }
            anybody = true;
        }
    }
    return anybody;
}

std::size_t FetchPeers::dropped_count() const {
    return static_cast<std::size_t>(std::ranges::count_if(peers_, &Peer::dropped));
}

}  // namespace loyal::kvstore
