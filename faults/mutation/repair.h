// Makes an edited message consistent again, so that it gets past the decoder and the signature checks.
#pragma once

#include "faults/fault_model.h"
#include "faults/mutation/fields.h"

namespace loyal::faults::mutation {

// Returns the signing key of `replica` if it is this Byzantine replica or one that colludes with it, or null otherwise.
[[nodiscard]] const crypto::Signer* key_of(const FaultContext& context, consensus::ReplicaIndex replica);

// After a block header in a message was edited from `before` to `after`, updates every copy of that header and every
// reference to its hash in the message. This changes the headers of child blocks, which are then updated the same way.
void relink(const FaultContext& context, Draft& draft, const consensus::Header& before, const consensus::Header& after);

enum class Repair : std::uint8_t {
    // Only re-encode the client requests and block bodies, which is the minimum needed to send the edited message.
    encodings,
    // Re-encode the edited message, recompute its hashes and lengths, and redo each signature whose key is available.
    everything,
};
void repair(const FaultContext& context, Draft& draft, Repair extent);

}  // namespace loyal::faults::mutation
