// Makes an edited message consistent again, so that it gets past the decoder and the signature checks.
#pragma once

#include "faults/fault_model.h"
#include "faults/mutation/fields.h"

namespace loyal::faults::mutation {

// Returns the key of that replica if the faulty replica holds it, or null.
[[nodiscard]] const crypto::Signer* key_of(const FaultContext& context, consensus::ReplicaId replica);

// A header was edited. Updates the copies of it and the references to it in the rest of the message, and in turn those
// to the headers that this changes.
void relink(const FaultContext& context, Draft& draft, const consensus::Header& before, const consensus::Header& after);

enum class Repair : std::uint8_t {
    encodings,   // only re-encode envelopes and block bodies, which sending requires
    everything,  // also recompute hashes and lengths, and sign wherever the replica holds the signer's key
};
void repair(const FaultContext& context, Draft& draft, Repair extent);

}  // namespace loyal::faults::mutation
