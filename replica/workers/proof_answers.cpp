#include "replica/workers/proof_answers.h"

#include <utility>

#include "kvstore/checkpoint/tree_prover.h"

namespace loyal::replica {
namespace {

kvstore::PageRequest page_request_of(const wire::StateProofAsk& request) {
    return {request.key, request.end, request.limit, request.reverse};
}

}  // namespace

Result<void> check_proof_request(const wire::StateProofAsk& request, const kvstore::CheckpointOptions& options,
                                 std::optional<consensus::Height> height) {
    const bool names_checkpoint = request.checkpoint != consensus::Height(0);
    if (names_checkpoint ? !request.end : request.wants_gap) {
        return fail(Errc::invalid_argument, "a request for a page or a gap must name a checkpoint and a range");
    }
    return kvstore::check_provable(options, height, page_request_of(request));
}

Result<wire::StateProofAnswer> answer_with_proof(const kvstore::Checkpoints& checkpoints, const ProofTask& task,
                                                 kvstore::StateProof proof) {
    TRY(checkpoints.prove(page_request_of(task.request), task.reader, proof));
    return wire::StateProofAnswer{task.request.nonce, std::move(proof)};
}

Result<wire::StateProofAnswer> answer_with_part(const kvstore::Checkpoints& checkpoints, const ProofTask& task,
                                                consensus::ReplicaIndex self) {
    const wire::StateProofAsk& request = task.request;
    const kvstore::KeptTree tree =
        TRY(request.wants_gap ? checkpoints.peek_tree(request.checkpoint) : checkpoints.tree(request.checkpoint));
    wire::StateProofAnswer answer{request.nonce, {}};
    if (!request.wants_gap) {
        answer.page = TRY(kvstore::prove_page(tree, page_request_of(request), task.reader));
        return answer;
    }
    kvstore::KeyGap gap{request.key, *request.end};
    const bool is_empty = TRY(kvstore::is_empty_gap(tree, gap));
    if (!is_empty) {
        return fail(Errc::invalid_argument, "the range is not empty at that checkpoint");
    }
    answer.gap = kvstore::SignedGap{{{request.checkpoint, tree.root.node.digest}, std::move(gap), self}, {}};
    return answer;
}

}  // namespace loyal::replica
