#include "consensus/core/distances.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::consensus {
namespace {

// A peer is probed once per second, and stops counting after this long without a response.
constexpr std::uint64_t unresponsive_ms = 4'000;
constexpr std::uint64_t padded_probe_interval_ms = 30'000;
// If the round trip to the nearest quorum is at least this long, the network counts as wide-area and the primary
// pipelines its blocks (B3).
constexpr std::uint64_t wide_area_us = 4'000;
// However fast the network is, a busy host needs time to decrypt, copy and hash a block.
constexpr std::uint64_t hashing_bytes_per_ms = 32'768;

}  // namespace

void Distances::add_round_trip(ReplicaIndex peer, std::uint64_t elapsed_us, std::uint64_t tick) {
    if (peer.value >= peers_.size() || setup_.is_self(peer) || !setup_.rules.has("W1")) {
        return;
    }
    peers_[peer.value].estimate.add_round_trip(elapsed_us);
    peers_[peer.value].measured_tick = tick;
    combine();
}

void Distances::add_transfer(ReplicaIndex peer, std::uint64_t bytes, std::uint64_t elapsed_us) {
    if (peer.value < peers_.size()) {
        peers_[peer.value].estimate.add_transfer(bytes, elapsed_us);
    }
}

void Distances::expire(std::uint64_t tick) {
    bool changed = false;
    for (Peer& peer : peers_) {
        if (peer.measured_tick && setup_.ms_of(tick - *peer.measured_tick) > unresponsive_ms) {
            peer.measured_tick.reset();
            changed = true;
        }
    }
    if (changed) {
        combine();
    }
}

bool Distances::take_probe_turn(ReplicaIndex peer, std::uint64_t tick) {
    std::uint64_t& next = peers_.at(peer.value).next_probe_tick;
    const bool is_due = tick >= next;
    next = is_due ? tick + setup_.ticks_of(padded_probe_interval_ms) : next;
    return is_due;
}

std::vector<std::uint64_t> Distances::round_trips_us(RoundTrip kind, ReplicaIndex except) const {
    std::vector<std::uint64_t> values;
    for (ReplicaIndex id; id.value < setup_.quorum.n; id = id.next()) {
        if (id != except && responds(id)) {
            values.push_back((of(id).*kind)());
        }
    }
    return values;
}

// Keeps the previous values while too few peers respond, because all of those may be Byzantine.
void Distances::combine() {
    const ReplicaIndex self = setup_.options.self;
    const auto smoothed = round_trips_us(&ConnectionEstimate::smoothed_us, self);
    const std::size_t needed = setup_.quorum.q - 1;
    if (smoothed.size() >= needed) {
        is_measured_ = true;
        quorum_ms_ = nth_smallest(smoothed, needed) / 1'000;
        quorum_least_us_ = nth_smallest(round_trips_us(&ConnectionEstimate::least_us, self), needed);
    }
}

bool Distances::is_wide_area() const {
    return quorum_least_us_ >= wide_area_us;
}

// If the primary is Byzantine, fewer than fb of the other members are, so the fb-th longest round trip is no longer
// than that to a correct member. In crash mode the primary's own round trip is trustworthy.
std::uint64_t Distances::reach_ms(ReplicaIndex primary) const {
    if (setup_.crash_mode) {
        return std::max(quorum_ms_, of(primary).smoothed_us() / 1'000);
    }
    const auto others = round_trips_us(&ConnectionEstimate::smoothed_us, primary);
    const std::size_t rank = others.size() + 1 - std::min(setup_.quorum.fb, others.size() + 1);
    return std::max(quorum_ms_, nth_smallest(others, rank) / 1'000);
}

std::uint64_t Distances::primary_ms(ReplicaIndex primary) const {
    return std::clamp(of(primary).smoothed_us() / 1'000, quorum_ms_, reach_ms(primary));
}

std::uint64_t Distances::lowest_bytes_per_ms() const {
    return setup_.rules.has("W1") ? ConnectionEstimate::uplink_bytes_per_ms_min / (2 * (setup_.quorum.n - 1))
                                  : limits::bytes_per_ms_min;
}

// Takes the (f+1)-th highest rate, which f Byzantine peers cannot raise above that of a correct one. A primary sends
// each block to all peers, so it is expected to reach only a part of the rate that one connection showed.
std::uint64_t Distances::shared_bytes_per_ms(ReplicaIndex primary) const {
    std::vector<std::uint64_t> rates;
    for (ReplicaIndex id; id.value < setup_.quorum.n; id = id.next()) {
        if (const auto rate = of(id).bytes_per_ms(); rate && id != primary) {
            rates.push_back(*rate);
        }
    }
    const std::size_t rank = rates.size() - std::min(rates.size(), setup_.quorum.fb);
    const std::uint64_t shared = nth_smallest(rates, rank) / (2 * (setup_.quorum.n - 1));
    return std::clamp(shared, lowest_bytes_per_ms(), hashing_bytes_per_ms);
}

std::uint64_t Distances::expected_bytes_per_ms(ReplicaIndex primary) const {
    return std::min<std::uint64_t>(shared_bytes_per_ms(primary), limits::bytes_per_ms_min);
}

}  // namespace loyal::consensus
