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
    using consensus::StateFormat;
    const StateFormat format = height ? options.formats.at(*height) : options.formats.newest();
    const bool names_checkpoint = request.checkpoint != consensus::Height(0);
    if (names_checkpoint ? !request.end : request.wants_gap) {
        return fail(Errc::invalid_argument, "a request for a page or a gap must name a checkpoint and a range");
    }
    if (format == StateFormat::tree || (!request.end && request.key.size() <= limits::key_bytes_max)) {
        return {};
    }
    if (options.formats.newest() == StateFormat::tree) {
        return fail(Errc::unavailable,
                    "this proof needs a checkpoint of state format 3, and none has become stable since the "
                    "conversion; try again after two checkpoint intervals");
    }
    return fail(Errc::invalid_argument,
                kvstore::needs_format_3_text(request.end ? "a proof of a range" : "a key this long"));
}

Result<wire::StateProofAnswer> answer_with_proof(const kvstore::Checkpoints& checkpoints, const kvstore::Salt& salt,
                                                 const ProofTask& task, kvstore::StateProof proof) {
    const consensus::Height height = proof.root().height;
    if (checkpoints.format_at(height) == consensus::StateFormat::tree) {
        const kvstore::KeptTree tree = TRY(checkpoints.tree(height));
        kvstore::TreeProof records = TRY(kvstore::make_tree_proof(tree, page_request_of(task.request), task.reader));
        proof.set_tree(std::move(records));
    } else {
        kvstore::StateProof records =
            TRY(kvstore::make_state_proof(checkpoints, height, salt, kvstore::StateTable::keys, task.request.key));
        proof.record = std::move(records.record);
        proof.meta = std::move(records.meta);
    }
    return wire::StateProofAnswer{task.request.nonce, std::move(proof)};
}

Result<wire::StateProofAnswer> answer_with_part(const kvstore::Checkpoints& checkpoints, const ProofTask& task,
                                                consensus::ReplicaIndex self) {
    const wire::StateProofAsk& request = task.request;
    const kvstore::KeptTree tree = TRY(checkpoints.tree(request.checkpoint));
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
