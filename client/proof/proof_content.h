// The signed content of a Proof, which only the code that collects, encodes and verifies proofs needs.
#pragma once

#include <variant>
#include <vector>

#include "client/proof/proof_file.h"
#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/operation/receipt.h"

namespace loyal::proof {

struct ReplicaSignature {
    consensus::ReplicaIndex replica;
    // The replica's signature over the receipt, as serialized by consensus::receipt_content.
    crypto::Signature signature;
    friend bool operator==(const ReplicaSignature&, const ReplicaSignature&) = default;
};
struct SignedReceipt {
    kvstore::Receipt receipt;
    std::vector<ReplicaSignature> signatures;
    friend bool operator==(const SignedReceipt&, const SignedReceipt&) = default;
};

// This is a class rather than an alias, so that proof_file.h can declare it.
struct ProofContent : std::variant<SignedReceipt, kvstore::StateProof> {
    using variant::variant;
};

}  // namespace loyal::proof
