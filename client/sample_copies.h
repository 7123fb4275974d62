// SampleCopies decides which backup replicas get a copy of a new envelope (protocol rule C2). A backup replica relays
// the copy to the primary and measures how long the primary takes to order it, which exposes a slow primary. Copies
// cost bandwidth, so most are sent only while writes are slow, and large ones only within a budget. In
// place of a large envelope, the replicas can get a substitute: a tiny envelope that changes nothing.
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
    void new_primary();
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
    [[nodiscard]] bool is_slow() const;
    [[nodiscard]] bool pay(std::size_t bytes, ReplicaSet replicas);
    void compare(const SentEnvelope& envelope, std::uint64_t latency_ms, bool slow);

    const SessionOptions& options_;
    const ClusterView& cluster_;
    std::uint64_t envelopes_ = 0;
    std::size_t budget_bytes_ = 0;
    ReplicaSet requests_ = 0;
    std::array<std::uint64_t, limits::replicas_max> next_copy_ms_{};  // By replica index.
    unsigned slow_envelopes_ = 0;                                     // How many recent envelopes were slow.
    // The last period in which small copies were exempt from the budget, and the latency that started it.
    std::uint64_t exempt_until_ms_ = 0, exempt_latency_ms_ = 0;
    // The latest latencies of slow envelopes without a copy, and of the envelopes with a requested copy.
    std::deque<std::uint64_t> plain_ms_, copied_ms_;
    std::uint64_t to_all_until_ms_ = 0;
    std::uint64_t next_substitute_ms_ = 0;
    bool is_turn_timed_ = false;  // True once the backup replicas have seen a request under this primary.
};

}  // namespace loyal::client
