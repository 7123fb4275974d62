#include "sim/checkers/traffic_checker.h"

#include <fmt/format.h>

#include <algorithm>

namespace loyal::sim {

void TrafficChecker::sent(const consensus::PeerMessage& message, std::size_t bytes) {
    numbers_.to_replicas += bytes;
    counted_ += bytes;
    if (const auto* probe = std::get_if<consensus::ClockProbe>(&message)) {
        padding_ += probe->padding_bytes;
    }
}

void TrafficChecker::sent(const wire::ClientMessage& message, std::size_t bytes) {
    numbers_.by_clients += bytes;
    const auto* submit = std::get_if<wire::Submit>(&message);
    if (submit == nullptr) {
        return;
    }
    counted_ += bytes;
    const consensus::Envelope& envelope = submit->envelope;
    Session& session = sessions_[{envelope.client, envelope.session}];
    if (envelope.seq0.value + envelope.count <= session.next_seq) {
        return;
    }
    session.next_seq = envelope.seq0.value + envelope.count;
    const std::uint64_t size = envelope.bytes.size();
    session.pending[envelope.seq0.value] += size;
    submitted_ += size;
    pending_ += size;
    allowance_ += 2 * n_ * std::min(size, sample_bytes);
}

void TrafficChecker::responded(std::size_t bytes) {
    numbers_.to_clients += bytes;
}

void TrafficChecker::committed(const consensus::Block& block) {
    allowance_ += n_ * (n_ - 1) * messages_per_block * small_message_bytes;
    for (const consensus::Envelope& envelope : block.envelopes) {
        const auto session = sessions_.find({envelope.client, envelope.session});
        if (session == sessions_.end()) {
            continue;
        }
        if (const auto request = session->second.pending.extract(envelope.seq0.value)) {
            numbers_.committed += request.mapped();
            pending_ -= request.mapped();
        }
    }
}

// The requests in flight may have to reach the new primary from the client and from each backup replica, and are then
// proposed again.
void TrafficChecker::view_changed() {
    allowance_ += n_ * (n_ - 1) * messages_per_view * small_message_bytes + 3 * n_ * pending_;
}

Finding TrafficChecker::check(std::uint64_t elapsed_ms) {
    const std::uint64_t pairs = n_ * (n_ - 1);
    // A replica sends at most one padded probe in 30 s to each peer (W1).
    const std::uint64_t padding_max = pairs * consensus::ClockProbe::padding_bytes_max * (1 + elapsed_ms / 30'000);
    const std::uint64_t allowance = allowance_ + std::min(padding_, padding_max) +
                                    pairs * messages_per_second * small_message_bytes * (1 + elapsed_ms / 1'000);
    const std::uint64_t bound = submitted_ * n_ * 3 / 2 + allowance;
    if (!is_enforcing_ || counted_ <= bound) {
        return std::nullopt;
    }
    is_enforcing_ = false;  // One finding per run is enough.
    return fmt::format(
        "TRAFFIC: {} bytes were sent for {} bytes of requests without any fault, {} of them by clients; the bound is "
        "{} bytes, including allowances of {}",
        counted_, submitted_, numbers_.by_clients, bound, allowance);
}

}  // namespace loyal::sim
