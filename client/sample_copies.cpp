#include "client/sample_copies.h"

#include <algorithm>

namespace loyal::client {

using consensus::ReplicaIndex;

namespace {

// Copies of tiny envelopes are not charged to the budget. Copies of small ones are exempt for `exempt_ms`, which the
// backup replicas need to judge a slow primary. They are exempt again if the primary becomes much slower, or is still
// slow `exempt_again_ms` later.
constexpr std::size_t tiny_copy_bytes = 1U << 10U, small_copy_bytes = 32U << 10U;
constexpr std::uint64_t exempt_ms = 3'000, exempt_again_ms = 30'000;
constexpr std::size_t budget_parts = 10, budget_bytes_max = 8U << 20U;
constexpr std::uint64_t copy_interval_ms = 50;
// A substitute needs a block of its own, which can delay a write. It is therefore sent after the envelope that it
// stands for, and only until shortly after the exemption of small copies has ended.
constexpr std::uint64_t substitute_after_ms = 10, substitute_interval_ms = 250, substitute_longer_ms = 1'000;
// A large envelope waits this long for a primary whose turn the backup replicas may not be timing yet (L5).
constexpr std::uint64_t untimed_wait_ms = 1'000;
constexpr unsigned slow_envelopes_max = 4;
// If the last `compared_envelopes` envelopes with a copy were all `copy_speedup` times as fast as the same number
// without one, every small envelope goes to all replicas for `to_all_ms`.
constexpr std::size_t compared_envelopes = 3;
constexpr std::uint64_t copy_speedup = 3, to_all_ms = 5'000;

}  // namespace

SampleCopies::Mode SampleCopies::mode_for(std::size_t bytes) const {
    const bool is_small = bytes <= small_copy_bytes;
    if (is_small && cluster_.now_ms() < primary_.to_all_until_ms) {
        return Mode::to_all;
    }
    if (!is_slow()) {
        return Mode::periodic;
    }
    return is_small && cluster_.now_ms() < primary_.exempt_until_ms ? Mode::on_request_exempt : Mode::on_request;
}

// Over a distance, a single lost packet makes an envelope slow.
bool SampleCopies::is_slow() const {
    return primary_.slow_envelopes >= (cluster_.distances.is_wide_area() ? 2U : 1U);
}

void SampleCopies::completed(const SentEnvelope& envelope, std::uint64_t latency_ms, bool slow) {
    primary_.is_timed = true;
    if (slow) {
        primary_.slow_envelopes = std::min(primary_.slow_envelopes + 1, slow_envelopes_max);
    } else if (envelope.sample == SampleKind::none) {
        primary_.slow_envelopes = 0;
    } else if (primary_.slow_envelopes > 0) {
        --primary_.slow_envelopes;
    }
    const std::uint64_t now_ms = cluster_.now_ms();
    if (slow && is_slow() &&
        (latency_ms > 2 * primary_.exempt_latency_ms || now_ms > primary_.exempt_until_ms + exempt_again_ms)) {
        primary_.exempt_until_ms = now_ms + exempt_ms;
        primary_.exempt_latency_ms = latency_ms;
    }
    if (envelope.encoded.size() <= small_copy_bytes) {
        compare(envelope, latency_ms, slow);
    }
}

// Detects a primary that serves only relayed envelopes promptly.
void SampleCopies::compare(const SentEnvelope& envelope, std::uint64_t latency_ms, bool slow) {
    if (envelope.sample == SampleKind::to_all) {
        return;
    }
    if (envelope.sample == SampleKind::none && !slow) {
        primary_.plain_ms.clear();
        primary_.copied_ms.clear();
        return;
    }
    auto& latencies = envelope.sample == SampleKind::none ? primary_.plain_ms : primary_.copied_ms;
    latencies.push_back(latency_ms);
    if (latencies.size() > compared_envelopes) {
        latencies.pop_front();
    }
    if (primary_.plain_ms.size() == compared_envelopes && primary_.copied_ms.size() == compared_envelopes &&
        copy_speedup * std::ranges::max(primary_.copied_ms) <= std::ranges::min(primary_.plain_ms)) {
        primary_.to_all_until_ms = cluster_.now_ms() + to_all_ms;
    }
}

bool SampleCopies::pay(std::size_t bytes, ReplicaSet replicas) {
    const std::size_t cost = bytes <= tiny_copy_bytes ? 0 : bytes * count_of(replicas);
    if (cost > budget_bytes_) {
        return false;
    }
    budget_bytes_ -= cost;
    return true;
}

SampleCopies::Choice SampleCopies::choose(std::size_t bytes, ReplicaSet backups) {
    const std::uint64_t now_ms = cluster_.now_ms();
    const Mode mode = mode_for(bytes);
    budget_bytes_ = std::min(budget_bytes_ + bytes / budget_parts, budget_bytes_max);
    ++envelopes_;
    const bool is_turn = options_.replicas_probe_every != 0 && envelopes_ % options_.replicas_probe_every == 0;
    if (mode == Mode::to_all || (is_turn && pay(bytes, backups))) {
        return {backups, SampleKind::to_all};
    }
    if (mode == Mode::periodic) {
        return {};
    }
    ReplicaSet due = 0;
    for (const ReplicaIndex replica : members_of(requests_ & backups)) {
        due |= next_copy_ms_.at(replica.value) <= now_ms ? bit_of(replica) : 0;
    }
    // Send to all due replicas or to none, so that one that keeps requesting copies cannot use up the whole budget.
    if (due == 0 || (mode == Mode::on_request && !pay(bytes, due))) {
        return {};
    }
    for (const ReplicaIndex replica : members_of(due)) {
        next_copy_ms_.at(replica.value) = now_ms + copy_interval_ms;
    }
    requests_ &= ~due;
    return {due, SampleKind::requested};
}

bool SampleCopies::take_substitute(const SentEnvelope& envelope) {
    const std::uint64_t now_ms = cluster_.now_ms();
    if (envelope.encoded.size() <= small_copy_bytes || cluster_.quorum.fb == 0 || now_ms < next_substitute_ms_) {
        return false;
    }
    const bool is_sample = now_ms >= envelope.first_sent_ms + substitute_after_ms &&
                           now_ms < primary_.exempt_until_ms + substitute_longer_ms && is_slow() && requests_ != 0 &&
                           !cluster_.distances.is_wide_area();
    const bool starts_turn =
        !primary_.is_timed && !envelope.to_all && now_ms >= envelope.waiting_since_ms + untimed_wait_ms;
    if (!is_sample && !starts_turn) {
        return false;
    }
    requests_ = 0;
    primary_.is_timed = true;
    next_substitute_ms_ = now_ms + substitute_interval_ms;
    return true;
}

}  // namespace loyal::client
