// Builds checkpoint proofs from the consensus log (rule S4). A proof consists of the checkpoint block's header, the
// headers from the later block that carries the checkpoint's state root up to the first block with a commit
// certificate, and that certificate.
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::Height;

struct ConsensusLog::ProofPlan {
    std::optional<ChainStep> block;        // at the checkpoint; none: its header is in the record below
    std::optional<LogSequence> installed;  // with the state
    std::vector<ChainStep> headers;
    std::optional<LogSequence> certificate;
};

std::optional<ConsensusLog::ProofPlan> ConsensusLog::plan_proof(Height checkpoint) const {
    const std::shared_lock guard(mutex_);
    const consensus::CheckpointGrid& grid = options_.checkpoints;
    const Height carrier = grid.carrier_of(checkpoint);
    if (checkpoint.value == 0 || !grid.any() || carrier > index_.committed().height ||
        checkpoint < index_.base().height) {
        return std::nullopt;
    }
    ProofPlan plan;
    plan.installed = index_.installed(checkpoint);
    if (const auto own = index_.steps(checkpoint, checkpoint); !own.empty()) {
        plan.block = own.front();
    } else if (!plan.installed) {
        return std::nullopt;
    }
    Height certified = carrier;
    if (has_certificates()) {
        const auto found = index_.certificates().lower_bound(carrier);
        if (found == index_.certificates().end() || found->first > carrier.plus(limits::fetch_blocks_max - 1)) {
            return std::nullopt;
        }
        certified = found->first;
        plan.certificate = found->second;
    }
    plan.headers = index_.steps(carrier, certified);
    const bool whole = plan.headers.size() == certified.value - carrier.value + 1;
    return whole ? std::optional(std::move(plan)) : std::nullopt;
}

Result<std::optional<consensus::CheckpointProof>> ConsensusLog::read_proof(Height checkpoint, Suspect& suspect) const {
    using Proof = std::optional<consensus::CheckpointProof>;
    const auto plan = plan_proof(checkpoint);
    if (!plan) {
        return Proof();
    }
    LOYAL_ASSERT(plan->block || plan->installed, "a proof needs the header of the checkpoint's block");
    LOYAL_ASSERT(!plan->headers.empty(), "a proof needs the header that carries the root");
    const auto view = TRY(records_->look());
    const RecordReader reader(*view, context_);
    consensus::CheckpointProof proof;
    if (plan->block) {
        proof.block = TRY(reader.header(plan->block->id, plan->block->sequence, suspect));
    } else {
        const auto installed = TRY(reader.record<consensus::InstalledRecord>(*plan->installed));
        proof.block = installed.block;
    }
    for (const ChainStep& step : plan->headers) {
        const auto header = TRY(reader.header(step.id, step.sequence, suspect));
        proof.headers.push_back(header);
    }
    if (proof.headers.front().checkpoint != checkpoint) {
        return Proof();
    }
    if (plan->certificate) {
        proof.commit = TRY(reader.certificate(proof.headers.back().height, *plan->certificate, suspect));
    }
    return Proof(std::move(proof));
}

Result<std::optional<consensus::CheckpointProof>> ConsensusLog::checkpoint_proof(Height checkpoint) const {
    return despite_damage([&](Suspect& suspect) { return read_proof(checkpoint, suspect); });
}

Height ConsensusLog::newest_checkpoint() const {
    const auto newest_carried = [this](Height top) {
        const std::shared_lock guard(mutex_);
        return index_.newest_carried(std::min(top, index_.committed().height));
    };
    // The header that carries the checkpoint before another is at or below that other one.
    for (Height checkpoint = newest_carried(Height(limits::height_max)); checkpoint.value > 0;
         checkpoint = newest_carried(checkpoint)) {
        if (const auto proof = checkpoint_proof(checkpoint); proof && *proof) {
            return checkpoint;
        }
    }
    return {};
}

}  // namespace loyal::kvstore
