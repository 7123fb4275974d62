#include "client/write_timing.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::client {

namespace {

// A session uses at most half of the quota that a replica grants to all sessions of a client.
constexpr std::size_t wide_envelopes_max = limits::client_outstanding_envelopes_max / 2;
constexpr std::size_t wide_bytes_max = limits::client_outstanding_bytes_max / 2;
constexpr std::size_t wide_bytes_initial = 512U << 10U;
// Each hop stores a whole envelope before it forwards it, so several moderate envelopes are faster than a large one.
constexpr std::size_t wide_envelope_bytes_least = 64U << 10U, wide_envelope_bytes_most = 128U << 10U;
constexpr std::size_t wide_burst_parts = 12, wide_envelope_operations_least = 4;
// Below this size, the transfer time is too small to be distinguished from the latency.
constexpr std::size_t transfer_bytes_least = 32U << 10U;
constexpr std::uint64_t processing_ms = 8;

}  // namespace

WriteTiming::WriteTiming(const SessionOptions& options, const ClusterView& cluster)
    : options_(options), cluster_(cluster), window_(wide_bytes_initial, wide_bytes_max) {}

// A resent envelope counts from when it reached all replicas. That underestimates the latency, so the wait grows step
// by step, but a primary that ignores envelopes until they are relayed gains nothing.
void WriteTiming::completed(const SentEnvelope& envelope) {
    if (envelope.disturbed) {
        return;
    }
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t total_ms = now_ms - envelope.first_sent_ms;
    const std::uint64_t latency_ms = now_ms - envelope.all_sent_ms.value_or(envelope.first_sent_ms);
    const std::uint64_t latency_us = latency_ms * 1'000;
    path_.add_round_trip(latency_us);
    if (envelope.bytes_ahead >= transfer_bytes_least) {
        // If much of the time passed after the resend, the line is slow. The whole time counts then, or the wait would
        // settle just below it. A primary can thus stretch the sample only to four times the supervised latency.
        const std::uint64_t counted_ms = total_ms <= 4 * latency_ms ? total_ms : latency_ms;
        const std::uint64_t transfer_ms = counted_ms - std::min(counted_ms, 2 * cluster_.distances.distance_ms());
        // A near primary could lengthen the wait step by step, by ordering each envelope just before its resend. Only
        // a latency that the backup replicas supervised therefore lowers the rate.
        const bool is_slower = path_.bytes_per_ms().value_or(0) * transfer_ms > envelope.bytes_ahead;
        if (!is_slower || envelope.all_sent_ms || cluster_.distances.is_wide_area()) {
            path_.add_transfer(envelope.bytes_ahead, transfer_ms * 1'000);
        }
    } else if (envelope.all_sent_ms) {
        supervised_.add_round_trip(latency_us);
    }
    if (cluster_.distances.is_wide_area()) {
        window_.completed(envelope.bytes_ahead, total_ms, path_ms(), options_.retry_ms);
    }
}

// ---- Timers

// Returns the latency that the distances explain: a round trip to the primary, and two rounds of votes. The primary
// controls the first, so it counts only up to a limit.
std::uint64_t WriteTiming::path_ms() const {
    const std::uint64_t quorum_ms = cluster_.distances.distance_ms();
    const auto primary = cluster_.primary();
    const std::uint64_t primary_ms = primary ? cluster_.distances.distance_ms(*primary) : 0;
    return 2 * quorum_ms + std::clamp(primary_ms, quorum_ms, 2 * quorum_ms + 3 * options_.retry_ms);
}

// The client sends the bytes once, and the primary forwards them to every backup replica over one uplink.
std::uint64_t WriteTiming::slowest_transfer_ms(std::size_t bytes) const {
    return bytes * cluster_.quorum.n / ConnectionEstimate::uplink_bytes_per_ms_min;
}

// The wait follows the measured latency, so that load alone does not cause resends. A slow primary can stretch it only
// to a limit that the other replicas set, by their distance or by the latency that they tolerate.
std::uint64_t WriteTiming::wait_ms() const {
    const std::uint64_t least_ms = options_.retry_ms + path_ms();
    const std::uint64_t most_ms = std::max({least_ms, 4 * options_.retry_ms + 5 * cluster_.distances.distance_ms(),
                                            options_.retry_ms + supervised_.smoothed_us() * 3 / 2'000});
    const std::uint64_t margin = cluster_.distances.is_wide_area() ? 2 : 3;
    return std::clamp(margin * path_.smoothed_us() / 1'000, least_ms, most_ms);
}

std::uint64_t WriteTiming::wait_ms(const SentEnvelope& envelope) const {
    const std::size_t bytes = envelope.bytes_ahead;
    const bool is_wide_area = cluster_.distances.is_wide_area();
    const std::uint64_t fastest_ms = envelope.encoded.size() / limits::bytes_per_ms_min;
    if (!is_wide_area && (bytes < transfer_bytes_least || !envelope.is_large())) {
        return wait_ms() + fastest_ms;
    }
    std::uint64_t transfer_ms = slowest_transfer_ms(bytes);
    if (const auto rate = path_.bytes_per_ms()) {
        transfer_ms = std::min(transfer_ms, 2 * bytes / *rate);
    } else if (!is_wide_area) {
        // A nearby cluster is assumed to have fast connections, unless the probe sent after the envelope is overdue.
        // Even then, the wait leaves time to replace a primary that ignores both the envelope and the probe.
        const bool is_late = cluster_.now_ms() >= envelope.waiting_since_ms + wait_ms() + fastest_ms &&
                             envelope.primary &&
                             !cluster_.distances.has_received(*envelope.primary, envelope.arrival_checked_ms);
        transfer_ms = is_late ? std::min(transfer_ms, envelope.timeout_ms / 3) : 0;
    }
    return wait_ms() + std::max(transfer_ms, fastest_ms) + 2 * slow_start_ms(bytes, cluster_.distances.distance_ms());
}

bool WriteTiming::is_slow(const SentEnvelope& envelope, std::uint64_t latency_ms) const {
    const ReplicaDistances& distances = cluster_.distances;
    const std::size_t bytes = distances.is_wide_area() ? envelope.bytes_ahead : 0;
    return latency_ms > 3 * distances.least_us() / 1'000 + processing_ms + slowest_transfer_ms(bytes) +
                            slow_start_ms(bytes, distances.distance_ms());
}

// ---- Windows

// On a local network, two envelopes keep the replicas busy, and waiting fills the next one. Over a distance, half of
// the envelopes leave immediately. The others are spread over the latency, so that a burst does not use them all up.
bool WriteTiming::has_room(const InFlight& in_flight, std::uint64_t idle_ms, bool is_full) const {
    if (in_flight.envelopes < limits::session_envelopes_in_flight) {
        return true;
    }
    const std::size_t envelopes_max = std::min<std::size_t>(
        limits::session_envelopes_in_flight + cluster_.distances.distance_ms() / 2, wide_envelopes_max);
    if (in_flight.envelopes >= envelopes_max || in_flight.bytes >= window_.bytes()) {
        return false;
    }
    const std::uint64_t latency_ms = path_.has_round_trip() ? path_.smoothed_us() / 1'000 : path_ms();
    return is_full || 2 * in_flight.envelopes < envelopes_max || idle_ms * envelopes_max >= latency_ms;
}

// Callers whose writes complete together also write together again, and over a distance such groups merge into one
// burst, which is slow on every hop. Dividing a burst lets its first part leave in an earlier block.
std::size_t WriteTiming::envelope_operations_max(std::size_t outstanding) const {
    if (!cluster_.distances.is_wide_area()) {
        return limits::envelope_ops_max;
    }
    return std::clamp(outstanding / wide_burst_parts, wide_envelope_operations_least, limits::envelope_ops_max);
}

std::size_t WriteTiming::envelope_bytes_target() const {
    if (!cluster_.distances.is_wide_area()) {
        return options_.envelope_bytes_target;
    }
    return std::min(options_.envelope_bytes_target,
                    std::clamp(window_.bytes() / 16, wide_envelope_bytes_least, wide_envelope_bytes_most));
}

}  // namespace loyal::client
