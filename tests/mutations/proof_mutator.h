// Forges proofs from valid ones by changing bits and bytes, truncating, extending, moving bytes, splicing two proofs or
// swapping fields. It usually fixes the checksum and length afterwards, as a forger would. The seed determines the
// output.
#pragma once

#include <random>
#include <vector>

#include "client/proof/proof_content.h"
#include "client/proof/proof_file.h"

namespace loyal::mutations {

// Returns `file` with its length field and checksum recomputed, or unchanged if it is too short to have them.
[[nodiscard]] Bytes with_fresh_checksum(Bytes file);

class ProofMutator {
 public:
    // `proofs` and `keys` must outlive this object.
    ProofMutator(const std::vector<Bytes>& proofs, const std::vector<Bytes>& keys, std::uint64_t seed);
    // Returns the next mutated proof, which can by chance equal a valid one.
    [[nodiscard]] Bytes next();

 private:
    [[nodiscard]] std::size_t below(std::size_t end) { return end == 0 ? 0 : random_() % end; }
    // Picks state proofs and operation proofs with equal probability, however many there are of each.
    [[nodiscard]] const Bytes& any_proof() {
        const std::vector<std::size_t>& kind =
            operations_.empty() || (below(2) == 0 && !states_.empty()) ? states_ : operations_;
        return proofs_[kind[below(kind.size())]];
    }
    void change_bytes(Bytes& file);
    void change_number(Bytes& file);
    void cut(Bytes& file);
    void lengthen(Bytes& file);
    void move(Bytes& file);
    void splice(Bytes& file);
    // Decodes `file` and replaces fields with those of another proof of the same kind.
    void exchange(Bytes& file);
    void exchange(proof::SignedReceipt& into, const proof::SignedReceipt& from);
    void exchange(kvstore::StateProof& into, const kvstore::StateProof& from);
    void exchange(kvstore::RecordProof& into, const kvstore::RecordProof& from);

    const std::vector<Bytes>& proofs_;
    const std::vector<Bytes>& keys_;
    std::vector<std::size_t> operations_, states_;  // Indexes into `proofs_`.
    std::mt19937_64 random_;
};

}  // namespace loyal::mutations
