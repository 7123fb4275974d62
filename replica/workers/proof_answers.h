// Builds a replica's responses to requests for state proofs from its checkpoints. The responses are not signed yet. The
// functions fail with Errc::invalid_argument if repeating the request cannot help, and otherwise like Checkpoints.
#pragma once

#include <optional>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/operation/rights.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct ProofTask {
    wire::StateProofAsk request;
    // The client, which may read the requested keys. Its permissions also decide which boundary keys a proof reveals.
    kvstore::ClientRecord reader;
};

// Checks that the checkpoint at `height` has a state format that can serve the request. `height` is nullopt if the
// replica has no stable checkpoint.
[[nodiscard]] Result<void> check_proof_request(const wire::StateProofAsk& request,
                                               const kvstore::CheckpointOptions& options,
                                               std::optional<consensus::Height> height);
// Completes `proof`, which has only its root, for a request that names no checkpoint.
[[nodiscard]] Result<wire::StateProofAnswer> answer_with_proof(const kvstore::Checkpoints& checkpoints,
                                                               const ProofTask& task, kvstore::StateProof proof);
// Returns a page, or a statement about a gap, for a request that names a checkpoint.
[[nodiscard]] Result<wire::StateProofAnswer> answer_with_part(const kvstore::Checkpoints& checkpoints,
                                                              const ProofTask& task, consensus::ReplicaIndex self);

}  // namespace loyal::replica
