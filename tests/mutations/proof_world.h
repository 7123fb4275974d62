// Generates valid proofs of every kind with the replicas' own code, and keeps the ground truth to check them against: a
// chain of blocks, an in-memory state machine, its checkpoints, and the keys of four replicas. It is deterministic.
// loyal-mutations and the proof fuzz target use it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/proof/proof_file.h"
#include "client/proof/verify_proof.h"
#include "consensus/membership.h"
#include "crypto/identity.h"
#include "kvstore/checkpoint/state_proof.h"

namespace loyal::mutations {

class ProofWorld {
 public:
    explicit ProofWorld(consensus::FaultModel model = consensus::FaultModel::byzantine,
                        consensus::StateFormat format = consensus::StateFormat::tree);
    ~ProofWorld();
    ProofWorld(const ProofWorld&) = delete;
    ProofWorld& operator=(const ProofWorld&) = delete;

    [[nodiscard]] const proof::ProofVerifier& verifier() const { return *verifier_; }
    [[nodiscard]] const std::vector<Bytes>& proofs() const { return proofs_; }  // whole files
    // Returns keys that exist, and absent keys whose bucket either holds other keys or is empty.
    [[nodiscard]] const std::vector<Bytes>& keys() const { return keys_; }

    // For a proof that passed verification, returns why it should have been rejected. Returns an empty string if its
    // claim is true and `file` is the only encoding of that claim by these signers.
    [[nodiscard]] std::string objection(ByteView file, const proof::Proof& proof, const proof::Proven& proven) const;

 private:
    struct Built;
    void execute_blocks(Built& built);
    void prove_operations(const Built& built);
    void prove_states(Built& built);
    void prove_trees(const Built& built);
    // Keeps `proof` once for each set of replicas that can sign its root.
    void keep_signed(const Built& built, const kvstore::StateRoot& root, kvstore::StateProof proof);
    void keep(const proof::Proof& proof);
    [[nodiscard]] std::vector<std::vector<std::uint16_t>> signer_sets(std::size_t size) const;
    [[nodiscard]] consensus::Vote vote_for(const consensus::BlockRef& head, std::uint16_t voter) const;
    [[nodiscard]] std::optional<kvstore::CertifiedRoot> certificate_of(const Built& built, consensus::Height checkpoint,
                                                                       const std::vector<std::uint16_t>& voters) const;

    using Claim = Bytes;
    [[nodiscard]] static Claim claim_of(const proof::Proof& proof, const proof::Proven& proven);
    [[nodiscard]] std::string objection_to_range(const proof::ProvenRecord& record) const;

    consensus::StateFormat format_;
    consensus::Membership membership_;
    std::vector<crypto::Identity> replicas_;
    crypto::Ed25519Verifier signatures_;
    kvstore::Salt salt_;
    std::unique_ptr<proof::ProofVerifier> verifier_;
    std::vector<Bytes> proofs_;
    std::vector<Bytes> keys_;

    // ---- The truth
    std::set<Bytes> operations_;  // The claim of each executed operation, without signers.
    std::map<consensus::Height, std::map<Bytes, Bytes>> states_;
    std::map<consensus::Height, kvstore::StateFacts> facts_;
    std::map<Claim, Bytes> by_claim_;  // The valid proof file for each claim, including its signers.
};

}  // namespace loyal::mutations
