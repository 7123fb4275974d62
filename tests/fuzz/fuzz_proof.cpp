// The content of a proof file, in a file whose length and checksum are right: what verifies is true, and its one
// encoding. The first byte selects the kind of proof, the fault model and the state format. Regenerate the corpus with
// `loyal-mutations --corpus` when the world of the proofs changes, because old inputs then prove outdated facts.
#include <cstdint>
#include <cstdlib>

#include "crypto/canonical.h"
#include "tests/mutations/proof_mutator.h"
#include "tests/mutations/proof_world.h"

namespace {

using namespace loyal;

void require(bool truth) {
    if (!truth) {
        std::abort();
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    static const mutations::ProofWorld byzantine(consensus::FaultModel::byzantine,
                                                 consensus::StateFormat::linked_tables);
    static const mutations::ProofWorld crash(consensus::FaultModel::crash, consensus::StateFormat::linked_tables);
    static const mutations::ProofWorld tree_byzantine(consensus::FaultModel::byzantine, consensus::StateFormat::tree);
    static const mutations::ProofWorld tree_crash(consensus::FaultModel::crash, consensus::StateFormat::tree);
    if (size == 0) {
        return 0;
    }
    const bool is_crash = (data[0] & 2U) != 0, is_tree = (data[0] & 4U) != 0;
    const mutations::ProofWorld& world = is_tree    ? (is_crash ? tree_crash : tree_byzantine)
                                         : is_crash ? crash
                                                    : byzantine;
    const bool is_snapshot = is_tree && (data[0] & 1U) != 0 && size > 1 && data[1] == 5;  // See state_proof.h.
    crypto::CanonicalWriter file;
    file.raw(view_of("LKVPROOF"))
        .number(static_cast<std::uint16_t>(is_snapshot ? 5
                                           : is_tree   ? 3
                                                       : 1))
        .number(static_cast<std::uint8_t>(1 + (data[0] & 1U)));
    file.digest(world.verifier().membership().context.cluster_id).sized(ByteView(data, size).subspan(1));
    const Bytes stored = mutations::with_fresh_checksum(file.digest({}).take());
    const auto proof = proof::decode_proof(stored);
    if (!proof) {
        require(!proof.error().message.empty());
        return 0;
    }
    require(proof::encode_proof(*proof) == stored);
    if (const auto proven = world.verifier().check(*proof)) {
        require(world.objection(stored, *proof, *proven).empty());
    }
    return 0;
}

// Builds the worlds before libFuzzer starts to time the inputs.
extern "C" int LLVMFuzzerInitialize(int* /*argc*/, char*** /*argv*/) {
    return LLVMFuzzerTestOneInput(nullptr, 0);
}
