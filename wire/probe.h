// A client measures its round trip to a replica with a *probe*: a read that the replica must reject (protocol rule W3).
// Neither the probe nor its rejection belongs to an operation.
#pragma once

#include <cstdint>
#include <variant>

#include "wire/client_messages.h"

namespace loyal::wire {

// The nonce of a probe is this number plus the time of sending. Reads use lower nonces.
inline constexpr std::uint64_t first_probe_nonce = std::uint64_t{1} << 62U;

// Returns true for a probe.
[[nodiscard]] inline bool is_probe(const ClientMessage& message) {
    const auto* read = std::get_if<Read>(&message);
    return read != nullptr && read->nonce >= first_probe_nonce;
}

// Returns true for the rejection of a probe.
[[nodiscard]] inline bool is_probe(const ReplicaMessage& message) {
    const auto* refusal = std::get_if<Refusal>(&message);
    return refusal != nullptr && refusal->is_read && refusal->nonce >= first_probe_nonce;
}

}  // namespace loyal::wire
