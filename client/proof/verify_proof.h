// Verifies proofs offline. It needs only the cluster file and contacts no replica (protocol.md P3). Verification has no
// side effects and is thread-safe.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/result.h"
#include "client/proof/proof_file.h"
#include "config/cluster.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/state_facts.h"

namespace loyal::kvstore {
struct Receipt;
struct SignedGap;
struct SignedRoot;
struct StateProof;
}  // namespace loyal::kvstore

namespace loyal::proof {

struct ReplicaSignature;
struct SignedReceipt;

// The fact that a receipt proves: this client's operation was executed with this outcome.
struct ProvenOperation {
    consensus::ClientId client;
    consensus::SessionId session;
    kvstore::Operation operation;
    kvstore::Outcome outcome;
    std::optional<kvstore::RangeResult> range;  // The decoded result, if the operation was a successful range read.
    crypto::Digest block;
    crypto::Digest executed_digest;
};
// All keys that existed in a range, which begins at ProvenRecord::key.
struct ProvenRange {
    Bytes end;  // Exclusive. An empty `end` means no upper bound.
    std::vector<kvstore::Item> items;
};
// The fact that a state proof establishes: the value that a key had at a given block height, or that the key did not
// exist.
struct ProvenRecord {
    Bytes key;
    std::optional<kvstore::Item> item;
    kvstore::StateFacts facts;
    consensus::StateFormat format = consensus::StateFormat::tree;
    std::optional<ProvenRange> range = {};  // Set if the proof covers a range. `item` then describes its first bound.
    // Permanent IDs of the replicas that signed for a gap, because the client could not read the key next to it.
    std::vector<consensus::ReplicaId> gap_signers = {};
    // The markers of the erased write-once records among the proven keys. Each names the author and time of the
    // erasure.
    std::vector<kvstore::Item> erased = {};
    // The number of other tombstones. The erasure of a record that is not write-once looks like a deletion.
    std::size_t deleted = 0;
};
struct Proven {
    std::variant<ProvenOperation, ProvenRecord> what;
    std::vector<consensus::ReplicaId> signers;  // Permanent IDs of the replicas that signed the proof.
    consensus::Epoch epoch = {};                // The membership epoch in which the proof was signed.
    std::size_t replicas = 0;                   // Number of replicas that the cluster had when the proof was signed.
};

// Verifies any number of proofs for one cluster. The cluster file and the proofs may be from different epochs.
class ProofVerifier {
 public:
    explicit ProofVerifier(const config::Cluster& cluster);
    // For tests and simulations, which use a signature scheme other than Ed25519. `signatures` must outlive the
    // verifier.
    ProofVerifier(const consensus::Membership& membership, const crypto::Digest& salt,
                  const crypto::SignatureVerifier& signatures);

    // Verifies a proof and returns what it proves. Fails with Errc::unauthentic and the reason if the proof is invalid.
    [[nodiscard]] Result<Proven> check(const Proof& proof) const;

    // ---- The collectors (collect.h) use the remaining methods to check the response of a single replica.
    // Returns true if `signature` is a valid signature of the receipt by a replica in this verifier's membership.
    [[nodiscard]] bool signature_ok(const kvstore::Receipt& receipt, const crypto::Digest& executed_digest,
                                    const ReplicaSignature& signature) const;
    // The same for a replica's signature on a state root.
    [[nodiscard]] bool root_signature_ok(const kvstore::SignedRoot& root) const;
    // The same for a replica's statement that a gap in a range holds no key.
    [[nodiscard]] bool gap_signature_ok(const kvstore::SignedGap& gap) const;
    // Verifies only the certificate or signature of a state proof's root, and returns its signers.
    [[nodiscard]] Result<Proven> check_root(const Proof& proof) const;
    [[nodiscard]] const consensus::Membership& membership() const;

 private:
    struct Keys;
    [[nodiscard]] Result<Proven> check_receipt(const SignedReceipt& of) const;
    [[nodiscard]] Result<consensus::Membership> members_of(const Proof& proof) const;
    [[nodiscard]] Result<Proven> check_signed_root(const kvstore::StateProof& proof,
                                                   consensus::Membership members) const;
    [[nodiscard]] Result<Proven> in_epoch_of(const consensus::Membership& members, consensus::Height height,
                                             Proven proven) const;

    std::shared_ptr<const Keys> keys_;
};

}  // namespace loyal::proof
