// Verifies signatures that were made in an earlier or later epoch than the one the caller knows (protocol.md G14). A
// signer is identified by its replica index, and indexes are reassigned in each epoch, so verification needs that
// epoch's membership. The functions are pure and thread-safe.
#pragma once

#include "consensus/evidence.h"
#include "consensus/membership.h"

namespace loyal::consensus {

// Returns the membership needed to verify the signatures in a proof file: the cluster's membership at the time of
// signing.
//
// `epoch_certificates` comes from that file. It holds one certificate for each membership change before the signing,
// and is empty if there was none. The certificates are verified in order, starting from the cluster's initial members.
//
// Returns Errc::unauthentic if a certificate is invalid, or contradicts the membership history in `known`.
[[nodiscard]] Result<Membership> carried_epoch(const Membership& known, const crypto::SignatureVerifier& signatures,
                                               ByteView epoch_certificates);
// Returns an error if the membership history in `known` shows that `epoch` ended before the block at `height`. If that
// block has a signature from `epoch`, it was made with an old key that should have been erased.
[[nodiscard]] Result<void> check_within(const Membership& known, Epoch epoch, Height height);

// The replica that a piece of evidence proves faulty.
struct Culprit {
    Epoch epoch;               // The epoch in which the replica signed the statements.
    MemberNumber number = {};  // The replica's permanent ID.
    crypto::PublicKey key;
};

// Verifies `evidence` and returns the replica that it proves faulty. The evidence may be from any epoch, so it is
// checked against the members of each epoch up to that of `membership`.
[[nodiscard]] Result<Culprit> convict(const Membership& membership, const crypto::SignatureVerifier& signatures,
                                      const Evidence& evidence);

}  // namespace loyal::consensus
