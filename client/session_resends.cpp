// The part of SessionWrites that decides which replicas get an envelope, and when they get it again (C2, W3).
#include <algorithm>
#include <utility>

#include "client/session_writes.h"

namespace loyal::client {

using consensus::ReplicaId;

namespace {

constexpr std::uint64_t resend_max_ms = 2'000;
constexpr std::uint64_t probe_wait_max_ms = ConnectionEstimate::round_trip_us_max / 1'000;
constexpr std::uint64_t primary_wait_max_ms = 1'500;
// In a near cluster, a probe follows an envelope of this size to show whether the line is slow.
constexpr std::size_t probed_bytes_least = 64U << 10U;

// Whatever the primary does, half of the call's timeout remains for the backup replicas to relay the envelope.
std::uint64_t first_wait_max_ms(const SentEnvelope& envelope, const WriteTiming& timing) {
    return std::max(envelope.timeout_ms / 2, timing.wait_ms());
}

}  // namespace

// ---- Sending

void SessionWrites::send(SentEnvelope& envelope, ReplicaId to) {
    if (!cluster_.is_connected(to)) {
        return;
    }
    envelope.sent |= bit_of(to);
    envelope.holders |= bit_of(to);
    ++envelope.unanswered[to.value];
    outbox_.send(to, wire::Submit{envelope.newest});
}

void SessionWrites::send_to_all(SentEnvelope& envelope) {
    envelope.to_all = true;
    envelope.all_sent_ms = envelope.all_sent_ms.value_or(cluster_.now_ms());
    for (const ReplicaId replica : members_of(cluster_.connected())) {
        // Another copy must not queue behind a large one that is still leaving.
        const bool is_leaving = envelope.is_large() && (envelope.holders & bit_of(replica)) != 0 &&
                                !cluster_.distances.has_received(replica, envelope.arrival_checked_ms);
        if (!is_leaving) {
            send(envelope, replica);
        }
    }
}

// Sends the envelope to the f+1 replicas that are next in line to be primary. One of them is correct, and relays it.
void SessionWrites::send_to_some(SentEnvelope& envelope) {
    const std::size_t n = cluster_.quorum.n;
    const std::size_t primary = cluster_.primary().value_or(ReplicaId(0)).value;
    std::size_t copies = 0;
    envelope.all_sent_ms = envelope.all_sent_ms.value_or(cluster_.now_ms());  // It is supervised from here on.
    for (std::size_t i = 0; i < n && copies < cluster_.quorum.w; ++i) {
        const ReplicaId replica(static_cast<std::uint16_t>((primary + i) % n));
        if (cluster_.is_connected(replica) && (envelope.holders & bit_of(replica)) == 0) {
            send(envelope, replica);
            ++copies;
        }
    }
}

bool SessionWrites::is_costly(const SentEnvelope& envelope) const {
    return envelope.is_large() && cluster_.distances.is_wide_area();
}

// A new session connects to the nearest replicas first. Returns the time until which large writes wait for the
// connection to the primary, instead of going to several backup replicas.
std::uint64_t SessionWrites::primary_expected_ms() const {
    std::uint64_t farthest_ms = 0;
    for (const ReplicaId replica : members_of(cluster_.connected())) {
        farthest_ms = std::max(farthest_ms, cluster_.distances.distance_ms(replica));
    }
    return first_connected_ms_ + std::min(options_.retry_ms / 5 + 8 * farthest_ms, primary_wait_max_ms);
}

void SessionWrites::send_first(SentEnvelope& envelope) {
    envelope.first_sent_ms = cluster_.now_ms();
    const auto primary = cluster_.primary();
    if (primary && cluster_.is_connected(*primary)) {
        envelope.primary = primary;
        send(envelope, *primary);
        const auto copies = samples_.choose(envelope.encoded.size(), cluster_.connected() & ~bit_of(*primary));
        envelope.sample = copies.kind;
        if (copies.kind == SampleKind::to_all) {
            envelope.to_all = true;
            envelope.all_sent_ms = cluster_.now_ms();
        }
        for (const ReplicaId replica : members_of(copies.replicas)) {
            send(envelope, replica);
        }
    } else {
        envelope.disturbed = true;
        is_costly(envelope) ? send_to_some(envelope) : send_to_all(envelope);
    }
    schedule(envelope);
}

// ---- Timers

// Returns the time from the last sending to the next. It doubles with each resend. An early resend, such as one after a
// lost connection, does not show that the wait was too short, so the wait grows at most by the envelope's age.
std::uint64_t SessionWrites::resend_wait_ms(const SentEnvelope& envelope) const {
    const std::uint64_t wait_ms = timing_.wait_ms(envelope);
    if (envelope.resends == 0) {
        return std::min(wait_ms, first_wait_max_ms(envelope, timing_));
    }
    const std::uint64_t most_ms = std::max(resend_max_ms, is_costly(envelope) ? 4 * wait_ms : wait_ms);
    const std::uint64_t passed_ms = envelope.waiting_since_ms - envelope.first_sent_ms;
    return std::min({wait_ms << std::min(envelope.resends, 10U), wait_ms + passed_ms, most_ms});
}

void SessionWrites::schedule(SentEnvelope& envelope) {
    envelope.waiting_since_ms = cluster_.now_ms();
    envelope.next_resend_ms = cluster_.now_ms() + resend_wait_ms(envelope);
    envelope.resend_is_certain = false;
    if (envelope.is_large() &&
        (envelope.resends > 0 || is_costly(envelope) || envelope.encoded.size() >= probed_bytes_least)) {
        // The response to a probe behind the envelope shows that the envelope has arrived.
        envelope.arrival_checked_ms = cluster_.now_ms();
        for (const ReplicaId replica : members_of(envelope.holders)) {
            cluster_.distances.want_probe(replica);
        }
    }
}

// Called when the timer has expired. Returns true if the envelope is probably on its way nevertheless.
bool SessionWrites::keeps_waiting(const SentEnvelope& envelope) {
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t waited_ms = now_ms - envelope.waiting_since_ms;
    const std::uint64_t wait_ms = resend_wait_ms(envelope);  // The estimates may have grown meanwhile.
    if (envelope.resend_is_certain || (envelope.resends == 0 && waited_ms >= first_wait_max_ms(envelope, timing_))) {
        return false;
    }
    if (waited_ms < wait_ms) {
        return true;
    }
    ReplicaDistances& distances = cluster_.distances;
    if (envelope.resends == 0 && !distances.is_fresh(now_ms) && waited_ms < wait_ms + probe_wait_max_ms) {
        distances.want_probes(options_.retry_ms, now_ms);  // Much cheaper than a resend.
        return true;
    }
    // The primary controls both of these signs of progress, so they can at most double the wait.
    const bool is_leaving = envelope.primary && !distances.has_received(*envelope.primary, envelope.arrival_checked_ms);
    const bool is_committing = now_ms < agreed_ms_ + timing_.wait_ms();
    return is_costly(envelope) && (is_leaving || is_committing) && waited_ms < 2 * wait_ms;
}

void SessionWrites::resend_due() {
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            if (envelope.open == 0 || envelope.next_resend_ms > cluster_.now_ms()) {
                continue;
            }
            if (keeps_waiting(envelope)) {
                envelope.next_resend_ms = envelope.waiting_since_ms + resend_wait_ms(envelope);
            } else {
                resend(envelope);
            }
        }
    }
    forget_settled();
}

void SessionWrites::resend(SentEnvelope& envelope) {
    if (envelope.sign_again && may_sign_again(envelope) && !sign(envelope)) {
        return;
    }
    if (cluster_.connected() != 0 && envelope.sent != 0) {
        ++resends_;
    }
    envelope.refused_denied = envelope.refused_invalid = 0;
    if (is_costly(envelope) && envelope.resends == 0 && !envelope.to_all) {
        send_to_some(envelope);
    } else {
        send_to_all(envelope);
    }
    ++envelope.resends;
    schedule(envelope);
}

// ---- Events

// A primary that already holds a large envelope does not get it again. A small one may have been lost.
void SessionWrites::send_to_primary(SentEnvelope& envelope, ReplicaId primary) {
    envelope.primary = primary;
    envelope.disturbed = true;
    if (!envelope.is_large() || (envelope.holders & bit_of(primary)) == 0) {
        ++resends_;
        send(envelope, primary);
    }
    // On a local network, an early resend of a small envelope costs little, so its timer keeps running.
    if (!envelope.sign_again && (envelope.is_large() || cluster_.distances.is_wide_area())) {
        schedule(envelope);
    }
}

// Follows only a view that is higher than all before, so Byzantine replicas cannot cause resends by changing their
// reports back and forth.
void SessionWrites::follow_view() {
    const auto primary = cluster_.primary();
    if (!primary || cluster_.view() <= followed_view_ || !cluster_.is_view_confirmed()) {
        return;
    }
    followed_view_ = cluster_.view();
    samples_.new_primary();
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            if (cluster_.is_connected(*primary)) {
                send_to_primary(envelope, *primary);
            } else if (!envelope.to_all && envelope.sent != 0) {
                envelope.disturbed = true;
                envelope.resend_at(cluster_.now_ms());
            }
        }
    }
}

void SessionWrites::enter_epoch() {
    followed_view_ = {};
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            envelope.of_earlier_epoch = envelope.to_all = envelope.disturbed = true;
            envelope.primary.reset();
            envelope.holders = 0;
            envelope.unanswered.assign(cluster_.quorum.n, 0);
            envelope.refused_expired = envelope.refused_denied = envelope.refused_invalid = envelope.resends = 0;
            for (SentOperation& operation : envelope.operations) {
                operation.ballot = Ballot(cluster_.quorum.n);
            }
            schedule(envelope);
        }
    }
}

void SessionWrites::connected(ReplicaId replica) {
    if (cluster_.connected() == bit_of(replica)) {
        first_connected_ms_ = cluster_.now_ms();
    }
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            if (envelope.to_all) {
                send(envelope, replica);
            } else if (cluster_.primary() == replica && (envelope.holders & bit_of(replica)) == 0) {
                send_to_primary(envelope, replica);
            }
        }
    }
}

// Envelopes that depend on this replica go to others at the next tick.
void SessionWrites::disconnected(ReplicaId replica) {
    for (Stream& stream : streams_) {
        for (SentEnvelope& envelope : stream.sent) {
            envelope.holders &= ~bit_of(replica);
            if (envelope.primary == replica || (envelope.holders == 0 && envelope.sent != 0)) {
                envelope.disturbed = true;
                if (!envelope.to_all) {
                    envelope.resend_at(cluster_.now_ms());
                }
            }
        }
    }
}

// The replica has dropped its copy. If it is the primary, no transfer is left to wait for. The envelope's latency still
// counts, or a slow primary could avoid being measured by rejecting what it then orders.
void SessionWrites::rejected_by(SentEnvelope& envelope, ReplicaId replica, wire::RefusalCode code) {
    const bool held = (envelope.holders & bit_of(replica)) != 0;
    envelope.holders &= ~bit_of(replica);
    if (!held || envelope.primary != replica || envelope.resends != 0) {
        return;
    }
    if (code == wire::RefusalCode::busy) {
        timing_.overloaded();
    }
    envelope.resend_at(std::min(envelope.next_resend_ms, cluster_.now_ms() + timing_.wait_ms()));
}

// Learns from the first agreed outcome of an envelope.
void SessionWrites::measure(SentEnvelope& envelope) {
    if (std::exchange(envelope.measured, true) || envelope.disturbed) {
        return;
    }
    timing_.completed(envelope);
    const std::uint64_t now_ms = cluster_.now_ms();
    const std::uint64_t latency_ms = now_ms - envelope.first_sent_ms;
    const bool is_slow = timing_.is_slow(envelope, latency_ms);
    if (is_slow) {
        cluster_.distances.refresh(now_ms);
    }
    if (!is_slow || cluster_.distances.is_fresh(now_ms)) {
        samples_.completed(envelope, latency_ms, is_slow);
    }
}

}  // namespace loyal::client
