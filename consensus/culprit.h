// Whom evidence convicts in a cluster whose members change (PROTOCOL.md G14). Evidence names a place, and places are
// given out anew in each epoch. Pure; thread-safe.
#pragma once

#include "consensus/evidence.h"
#include "consensus/membership.h"

namespace loyal::consensus {

struct Culprit {
    Epoch epoch;  // in which it signed
    std::uint16_t number = 0;
    crypto::PublicKey key;
};

// check_evidence, in whichever epoch up to that of `membership` the statements were signed.
[[nodiscard]] Result<Culprit> convict(const Membership& membership, const crypto::SignatureVerifier& signatures,
                                      const Evidence& evidence);

}  // namespace loyal::consensus
