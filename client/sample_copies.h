// SampleCopies decides which backup replicas get a copy of a new envelope (protocol rule C2). A backup replica relays
// the copy to the primary and measures how long the primary takes to order it, which exposes a slow primary. Copies
// cost bandwidth, so most are sent only while writes are slow, and large ones only within a budget. In
// place of a large envelope, the replicas can get a substitute: a tiny envelope that changes nothing.
//
// SessionWrites calls choose() when it first sends an envelope, take_substitute() while the envelope is pending, and
// completed() when an undisturbed envelope has an outcome. Those latencies determine the Mode of later envelopes.
#pragma once

#include <array>
#include <cstdint>
#include <deque>

#include "client/cluster_view.h"
#include "client/sent_envelope.h"

namespace loyal::client {

class SampleCopies {
 public:
    // The referenced objects must outlive this one.
    SampleCopies(const SessionOptions& options, const ClusterView& cluster) : options_(options), cluster_(cluster) {}

    // Records that a replica has asked for a copy (wire::Reply::wants_copy).
    void requested_by(consensus::ReplicaIndex replica) { requests_ |= bit_of(replica); }
    // Discards what was learned about the previous primary.
    void new_primary() { primary_ = {}; }
    // Records the latency of an envelope. `slow` is true if the distance does not explain it.
    void completed(const SentEnvelope& envelope, std::uint64_t latency_ms, bool slow);

    struct Choice {
        ReplicaSet replicas = 0;
        SampleKind kind = SampleKind::none;
    };
    // Returns which of the `backups` get a copy of a new envelope of `bytes`. Call it once per envelope.
    [[nodiscard]] Choice choose(std::size_t bytes, ReplicaSet backups);
    // Returns true if a substitute for the pending `envelope` is due, and counts it as sent.
    [[nodiscard]] bool take_substitute(const SentEnvelope& envelope);

 private:
    // In every mode, one in SessionOptions::replicas_probe_every envelopes goes to all replicas, within the budget.
    enum class Mode : std::uint8_t {
        periodic,           // Writes are prompt, so there are no other copies.
        on_request,         // Writes are slow, so replicas that ask for a copy get one, within the budget.
        on_request_exempt,  // Likewise, but writes have just become slow, so a small copy is not charged.
        to_all,             // The primary seems to favor relays, so all replicas get every small envelope.
    };
    // What has been learned about the current primary.
    struct Primary {
        unsigned slow_envelopes = 0;  // How many recent envelopes were slow.
        bool is_timed = false;        // True once the backup replicas have seen a request under this primary.
        // The end of the last period of Mode::on_request_exempt, and the latency that started it.
        std::uint64_t exempt_until_ms = 0, exempt_latency_ms = 0;
        // The latest latencies of slow envelopes without a copy, and of the envelopes with a requested copy.
        std::deque<std::uint64_t> plain_ms, copied_ms;
        std::uint64_t to_all_until_ms = 0;  // The end of the last period of Mode::to_all.
    };

    [[nodiscard]] Mode mode_for(std::size_t bytes) const;
    [[nodiscard]] bool is_slow() const;
    [[nodiscard]] bool pay(std::size_t bytes, ReplicaSet replicas);
    void compare(const SentEnvelope& envelope, std::uint64_t latency_ms, bool slow);

    const SessionOptions& options_;
    const ClusterView& cluster_;
    std::uint64_t envelopes_ = 0;
    std::size_t budget_bytes_ = 0;
    ReplicaSet requests_ = 0;  // The replicas that have asked for a copy, and not got one since.
    std::array<std::uint64_t, limits::replicas_max> next_copy_ms_{};  // By replica index.
    std::uint64_t next_substitute_ms_ = 0;
    Primary primary_;
};

}  // namespace loyal::client
