#include "replica/state/retained_proofs.h"

#include <utility>

#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::replica {
namespace {

constexpr std::string_view retained_proofs_key = "retained";

}  // namespace

Result<void> RetainedProofs::update(kvstore::Store& store, kvstore::Checkpoints& checkpoints,
                                    const kvstore::ConsensusLog& log) {
    const std::vector<consensus::Height> retained = checkpoints.retained();
    if (retained.empty()) {
        return {};
    }
    if (!is_loaded_) {
        TRY(load(store));
    }
    proofs_.erase(proofs_.begin(), proofs_.lower_bound(retained.front()));
    for (const consensus::Height checkpoint : retained) {
        copy_from(log, checkpoint);
    }
    if (!is_saved_) {
        TRY(save(store));
    }
    for (const auto& [checkpoint, proof] : proofs_) {
        if (!proof.headers.empty()) {
            checkpoints.release_below(checkpoint);
        }
    }
    return {};
}

std::optional<consensus::CheckpointProof> RetainedProofs::find(consensus::Height checkpoint) const {
    const auto known = proofs_.find(checkpoint);
    return known == proofs_.end() || known->second.headers.empty() ? std::nullopt : std::optional(known->second);
}

// The log reports and repairs its own corruption, so its errors are ignored here.
void RetainedProofs::copy_from(const kvstore::ConsensusLog& log, consensus::Height checkpoint) {
    const auto known = proofs_.find(checkpoint);
    const bool has_block = known != proofs_.end();
    if (has_block && !known->second.headers.empty()) {
        return;
    }
    if (auto proof = log.checkpoint_proof(checkpoint, has_block ? &known->second.block : nullptr); proof && *proof) {
        proofs_[checkpoint] = std::move(**proof);
        is_saved_ = false;
    } else if (!has_block) {
        if (const auto block = log.committed_block(checkpoint); block && *block) {
            proofs_[checkpoint].block = (**block)->header;
            is_saved_ = false;
        }
    }
}

Result<void> RetainedProofs::load(kvstore::Store& store) {
    const ByteView key = view_of(retained_proofs_key);
    const auto txn = TRY(store.begin_read());
    const auto stored = TRY(txn->get(kvstore::tree_roots.index, key));
    const auto content = crypto::verify_checksum(kvstore::tree_roots.name, key, stored.value_or(ByteView()));
    for (crypto::CanonicalReader in(content.value_or(ByteView())); in.ok() && in.left() > 0;) {
        if (const auto proof = consensus::decode_checkpoint_proof(in.sized(in.left()))) {
            proofs_.emplace(proof->block.height, *proof);
        }
    }
    is_loaded_ = true;
    return {};
}

Result<void> RetainedProofs::save(kvstore::Store& store) {
    crypto::CanonicalWriter out;
    for (const auto& [checkpoint, proof] : proofs_) {
        out.sized(consensus::encode_checkpoint_proof(proof));
    }
    const ByteView key = view_of(retained_proofs_key);
    const auto txn = TRY(store.begin_write());
    TRY(txn->put(kvstore::tree_roots.index, key, crypto::with_checksum(kvstore::tree_roots.name, key, out.view())));
    TRY(txn->commit(kvstore::Durability::synced));
    is_saved_ = true;
    return {};
}

}  // namespace loyal::replica
