// WriteTiming derives from the distances and from completed envelopes how long a Session waits for an outcome, and how
// much it keeps in flight (protocol rule W3). Nothing here affects which outcomes are accepted.
#pragma once

#include <cstdint>

#include "base/connection_estimate.h"
#include "client/byte_window.h"
#include "client/cluster_view.h"
#include "client/sent_envelope.h"

namespace loyal::client {

class WriteTiming {
 public:
    // The referenced objects must outlive this one.
    WriteTiming(const SessionOptions& options, const ClusterView& cluster);

    // Learns from an envelope for which the replicas have just agreed on an outcome.
    void completed(const SentEnvelope& envelope);
    // Called when the primary rejects an envelope because its queues are full.
    void overloaded() { window_.halve(); }

    // ---- Timers
    // Returns how long to wait for the outcome of a small envelope. It is at least the retry interval.
    [[nodiscard]] std::uint64_t wait_ms() const;
    // Returns the same for `envelope`, including the time to transfer it and the envelopes ahead of it.
    [[nodiscard]] std::uint64_t wait_ms(const SentEnvelope& envelope) const;
    // Returns true if `latency_ms` is more than a correct and near primary needs for `envelope`.
    [[nodiscard]] bool is_slow(const SentEnvelope& envelope, std::uint64_t latency_ms) const;

    // ---- Windows
    struct InFlight {
        std::size_t envelopes = 0;
        std::size_t bytes = 0;
    };
    // Returns true if another envelope may be sent. `idle_ms` is the time since the last one was, and `is_full` is
    // true if enough operations wait to fill it.
    [[nodiscard]] bool has_room(const InFlight& in_flight, std::uint64_t idle_ms, bool is_full) const;
    [[nodiscard]] std::size_t envelope_bytes_target() const;
    // Returns how many writes may share an envelope, while `outstanding` writes are waiting or in flight.
    [[nodiscard]] std::size_t envelope_operations_max(std::size_t outstanding) const;

 private:
    [[nodiscard]] std::uint64_t path_ms() const;
    [[nodiscard]] std::uint64_t slowest_transfer_ms(std::size_t bytes) const;

    const SessionOptions& options_;
    const ClusterView& cluster_;
    // The path through the primary and the quorum: the latency of envelopes, and the rate of large ones.
    ConnectionEstimate path_;
    // The latency of envelopes from the time at which all replicas had them. Backup replicas replace a primary that
    // stretches it.
    ConnectionEstimate supervised_;
    ByteWindow window_;
};

}  // namespace loyal::client
