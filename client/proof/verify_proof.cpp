#include "client/proof/verify_proof.h"

#include <set>
#include <utility>

#include "client/proof/proof_content.h"
#include "consensus/any_epoch.h"
#include "consensus/receipt.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"
#include "kvstore/checkpoint/tree_proof_check.h"

namespace loyal::proof {

namespace {

std::unexpected<Error> not_proven(const std::string& why) {
    return fail(Errc::unauthentic, why);
}

// Nothing in `proof` has been verified, so the text reports only its claims.
std::string other_cluster_text(const Proof& proof, const crypto::Digest& own, const crypto::Digest& origin) {
    const std::string other = proof.cluster_id.short_hex();
    if (!origin.is_zero() && proof.cluster_id == origin) {
        return "it names the earlier cluster " + other + ", from whose data this cluster (" + own.short_hex() +
               ") was restored; verify it with the cluster.toml from before the restore, which may have lost what the "
               "proof shows";
    }
    std::string text = "it belongs to cluster " + other + ", not to cluster " + own.short_hex();
    if (!origin.is_zero()) {
        return text +
               "; this cluster was restored, and every restore changes the ID, so use the cluster.toml of the proof's "
               "time";
    }
    if (const auto* state = std::get_if<kvstore::StateProof>(&proof.content())) {
        const auto meta = kvstore::decode_meta(state->tree ? state->tree->meta : state->meta.content.value_or(Bytes()));
        if (meta && meta->restored.first.value != 0) {
            text += "; it claims to be of a restored cluster, so get that cluster's file from a source that you trust";
        }
    }
    return text;
}

// ---- Signatures on a state root

Result<void> check_certified(const consensus::MessageVerifier& verifier, const kvstore::CertifiedRoot& certified,
                             std::vector<consensus::ReplicaIndex>& signers) {
    if (consensus::epoch_of(certified.view) != verifier.membership().epoch()) {
        return not_proven("its votes and its epoch-change certificates belong to different epochs");
    }
    for (const consensus::Vote& vote : certified.votes) {
        if (!signers.empty() && !(signers.back() < vote.voter)) {
            return not_proven("its votes are not in order");
        }
        signers.push_back(vote.voter);
    }
    if (signers.size() != verifier.membership().quorum().q) {
        return not_proven("it does not have exactly a quorum of votes");
    }
    const auto proof = kvstore::checkpoint_of(certified);
    if (!proof) {
        return not_proven("its block headers do not match its votes");
    }
    if (Result<void> checked = verifier.check_checkpoint(*proof); !checked) {
        return not_proven(checked.error().message);
    }
    return {};
}

// Verifies that the state root is authentic, and fills `signers`. The proof has either a checkpoint certificate or
// individual signatures on the root; a `word` is one such signature. One of f+1 signers is correct, and has computed
// the root from its own state (S7).
Result<void> check_root_signatures(const consensus::MessageVerifier& verifier, const kvstore::StateProof& proof,
                                   std::vector<consensus::ReplicaIndex>& signers) {
    const bool crash = verifier.membership().fault_model == consensus::FaultModel::crash;
    // A certificate (a quorum's votes) is used only in the Byzantine fault model, and only without root signatures.
    if (!crash && proof.certified && !proof.vouched && proof.cosigned.empty()) {
        return check_certified(verifier, *proof.certified, signers);
    }
    if (!proof.vouched || proof.cosigned.size() + 1 != verifier.membership().quorum().w || (!crash && !proof.tree)) {
        return not_proven("its state root is not signed in the way that this cluster's fault model requires");
    }
    for (std::size_t i = 0; i <= proof.cosigned.size(); ++i) {
        const kvstore::SignedRoot& word = i == 0 ? *proof.vouched : proof.cosigned[i - 1];
        if (!signers.empty() && !(signers.back() < word.replica)) {
            return not_proven("the signatures on its state root are duplicated or out of order");
        }
        if (!verifier.signature_ok(word.replica, consensus::SignDomain::state_root,
                                   kvstore::root_content(proof.root(), word.replica), word.signature)) {
            return not_proven("the replica's signature on the state root is invalid");
        }
        signers.push_back(word.replica);
    }
    return {};
}

// ---- Records

kvstore::Item item_of(ByteView key, const kvstore::KeyView& view, ByteView author = {}) {
    return kvstore::Item{Bytes(key.begin(), key.end()),
                         Bytes(view.value.begin(), view.value.end()),
                         view.id.revision,
                         view.created,
                         view.version,
                         view.timestamp,
                         view.lease,
                         std::string(kvstore::author_name(author)),
                         kvstore::seal_in(author)};
}

// Checks the hashes of a proof in the linked-tables state format, and returns its record. The caller must still verify
// the root's signatures.
Result<ProvenRecord> linked_record_of(const kvstore::StateProof& proof, const kvstore::Salt& salt) {
    const auto facts = TRY(kvstore::check_records(salt, proof));
    if (proof.record.table != kvstore::StateTable::keys) {
        return not_proven("its record does not describe a key");
    }
    ProvenRecord record{proof.record.key, std::nullopt, facts, consensus::StateFormat::linked_tables};
    if (proof.record.content) {
        const auto view = kvstore::decode_key_record(*proof.record.content);
        if (!view) {
            return not_proven(view.error().message);
        }
        if (!view->deleted()) {
            record.item = item_of(record.key, *view);
        }
    }
    return record;
}

// Returns the permanent IDs of the replicas that signed for any of the gaps.
Result<std::vector<consensus::ReplicaId>> check_gaps(const kvstore::StateProof& proof,
                                                     const std::vector<kvstore::KeyGap>& gaps,
                                                     const ProofVerifier& verifier) {
    if (proof.tree->gaps.size() != gaps.size()) {
        return not_proven("it needs either a boundary key or signatures for each end of its range");
    }
    const consensus::Membership& members = verifier.membership();
    std::set<consensus::ReplicaId> signers;
    for (std::size_t gap = 0; gap < gaps.size(); ++gap) {
        const std::vector<kvstore::GapSignature>& signatures = proof.tree->gaps[gap];
        if (signatures.size() != members.quorum().w) {
            return not_proven("a gap in its range has " + std::to_string(signatures.size()) +
                              " signatures, but exactly " + std::to_string(members.quorum().w) + " are needed");
        }
        for (std::size_t i = 0; i < signatures.size(); ++i) {
            const kvstore::GapSignature& each = signatures[i];
            if (i > 0 && !(signatures[i - 1].replica < each.replica)) {
                return not_proven("the signatures for a gap in its range are duplicated or out of order");
            }
            if (!verifier.gap_signature_ok({{proof.root(), gaps[gap], each.replica}, each.signature})) {
                return not_proven("a signature for a gap in its range is invalid");
            }
            signers.insert(to_public_id(members.id_of(each.replica)));
        }
    }
    return std::vector(signers.begin(), signers.end());
}

Result<ProvenRecord> tree_record_of(const kvstore::StateProof& proof, const ProofVerifier& verifier) {
    const kvstore::RangeProof& range = proof.tree->range;
    if (proof.record.key != range.begin || proof.record.content) {
        return not_proven("it mixes state formats 2 and 3");
    }
    const auto facts = TRY(kvstore::check_tree_meta(*proof.tree, proof.root()));
    const auto checked = TRY(kvstore::check_range_proof(range, proof.root().root));
    ProvenRecord record{range.begin, std::nullopt, facts, consensus::StateFormat::tree};
    record.gap_signers = TRY(check_gaps(proof, checked.gaps, verifier));
    if (range.end) {
        record.range = ProvenRange{*range.end, {}};
    }
    for (const kvstore::Version& version : checked.versions) {
        kvstore::Item item = item_of(version.key, version.now, version.author);
        if (version.now.deleted()) {
            if (item.seal.has(kvstore::seal_erased)) {
                record.erased.push_back(std::move(item));
            } else {
                ++record.deleted;
            }
            continue;
        }
        if (item.key == range.begin) {
            record.item = item;
        }
        if (record.range) {
            record.range->items.push_back(std::move(item));
        }
    }
    return record;
}

}  // namespace

struct ProofVerifier::Keys {
    Keys(consensus::Membership members, const kvstore::Salt& state_salt, const crypto::Digest& restored_from,
         const crypto::SignatureVerifier* scheme)
        : membership(std::move(members)),
          salt(state_salt),
          origin(restored_from),
          signatures(scheme != nullptr ? *scheme : ed25519) {}

    const consensus::Membership membership;
    const kvstore::Salt salt;
    const crypto::Digest origin;  // The cluster file's genesis_cluster.
    const crypto::Ed25519Verifier ed25519{};
    const crypto::SignatureVerifier& signatures;
    const consensus::MessageVerifier verifier{membership, signatures};
};

ProofVerifier::ProofVerifier(const config::Cluster& cluster)
    : keys_(std::make_shared<const Keys>(cluster.membership(), kvstore::salt_of(cluster.salt_id()),
                                         cluster.genesis_cluster, nullptr)) {}

ProofVerifier::ProofVerifier(const consensus::Membership& membership, const kvstore::Salt& salt,
                             const crypto::SignatureVerifier& signatures)
    : keys_(std::make_shared<const Keys>(membership, salt, crypto::Digest(), &signatures)) {}

const consensus::Membership& ProofVerifier::membership() const {
    return keys_->membership;
}

Result<consensus::Membership> ProofVerifier::members_of(const Proof& proof) const {
    if (proof.cluster_id != membership().context.cluster_id) {
        return not_proven(other_cluster_text(proof, membership().context.cluster_id, keys_->origin));
    }
    // carried_epoch() verifies the proof's epoch-change certificates, and returns the membership that they lead to.
    return consensus::carried_epoch(membership(), keys_->signatures, proof.handovers);
}

// Converts the signers of `proven` from replica indexes of `members` to permanent IDs, and adds the epoch and cluster
// size. Fails if the known membership history shows that this epoch ended before `height`.
Result<Proven> ProofVerifier::in_epoch_of(const consensus::Membership& members, consensus::Height height,
                                          Proven proven) const {
    TRY(consensus::check_within(membership(), members.epoch(), height));
    for (consensus::ReplicaId& signer : proven.signers) {
        signer.value = members.id_of(signer);
    }
    proven.epoch = members.epoch();
    proven.replicas = members.replicas.size();
    return proven;
}

Result<Proven> ProofVerifier::check(const Proof& proof) const {
    const consensus::Membership members = TRY(members_of(proof));
    // `then` verifies with the membership at the time of signing, which may differ from the cluster file's.
    const ProofVerifier then(members, keys_->salt, keys_->signatures);
    if (const auto* receipt = std::get_if<SignedReceipt>(&proof.content())) {
        Proven proven = TRY(then.check_receipt(*receipt));
        return in_epoch_of(members, receipt->receipt.outcome.height, std::move(proven));
    }
    const auto& state = std::get<kvstore::StateProof>(proof.content());
    // Hashes first: signatures cost a hundred times as much.
    ProvenRecord record = TRY(state.tree ? tree_record_of(state, then) : linked_record_of(state, keys_->salt));
    Proven proven = TRY(check_signed_root(state, members));
    proven.what = std::move(record);
    return proven;
}

Result<Proven> ProofVerifier::check_root(const Proof& proof) const {
    const auto* state = std::get_if<kvstore::StateProof>(&proof.content());
    if (state == nullptr) {
        return not_proven("it is not a state proof");
    }
    consensus::Membership members = TRY(members_of(proof));
    return check_signed_root(*state, std::move(members));
}

Result<Proven> ProofVerifier::check_signed_root(const kvstore::StateProof& proof, consensus::Membership members) const {
    // Gaps are signed when the proof is collected, which can be in a later epoch than that of the certificate.
    if (proof.tree && !proof.tree->gaps.empty() && proof.certified) {
        if (const consensus::Epoch epoch = consensus::epoch_of(proof.certified->view); epoch < members.epoch()) {
            members = TRY(consensus::carried_epoch(membership(), keys_->signatures,
                                                   members.epoch_certificates_from({}, epoch.value)));
        }
    }
    Proven proven;
    TRY(check_root_signatures(consensus::MessageVerifier(members, keys_->signatures), proof, proven.signers));
    return in_epoch_of(members, proof.root().height, std::move(proven));
}

bool ProofVerifier::root_signature_ok(const kvstore::SignedRoot& root) const {
    return keys_->verifier.signature_ok(root.replica, consensus::SignDomain::state_root,
                                        kvstore::root_content(root.root, root.replica), root.signature);
}

bool ProofVerifier::gap_signature_ok(const kvstore::SignedGap& gap) const {
    return keys_->verifier.signature_ok(gap.statement.replica, consensus::SignDomain::state_gap,
                                        kvstore::gap_content(gap.statement), gap.signature);
}

bool ProofVerifier::signature_ok(const kvstore::Receipt& receipt, const crypto::Digest& executed_digest,
                                 const ReplicaSignature& signature) const {
    const Bytes content =
        consensus::receipt_content({{receipt.outcome.height, receipt.block_id}, executed_digest, signature.replica});
    return keys_->verifier.signature_ok(signature.replica, consensus::SignDomain::receipt, content,
                                        signature.signature);
}

Result<Proven> ProofVerifier::check_receipt(const SignedReceipt& of) const {
    const std::size_t w = membership().quorum().w;
    if (of.signatures.size() != w) {
        return not_proven("it has " + std::to_string(of.signatures.size()) + " signatures, but exactly " +
                          std::to_string(w) + " are needed");
    }
    const auto digest = kvstore::executed_digest_of(of.receipt);
    if (!digest) {
        return not_proven("its Merkle path does not match the operation's position in the block");
    }
    Proven proven;
    for (std::size_t i = 0; i < of.signatures.size(); ++i) {
        const ReplicaSignature& each = of.signatures[i];
        if (i > 0 && !(of.signatures[i - 1].replica < each.replica)) {
            return not_proven("its signatures are duplicated or out of order");
        }
        if (!signature_ok(of.receipt, *digest, each)) {
            return not_proven("the signature of replica " + std::to_string(membership().id_of(each.replica)) +
                              " is not valid for this receipt");
        }
        proven.signers.push_back(each.replica);
    }
    auto operations = kvstore::decode_operations(of.receipt.operation, 1);
    if (!operations) {
        return not_proven(operations.error().message);
    }
    ProvenOperation operation{of.receipt.client,
                              of.receipt.session,
                              std::move(operations->front().operation),
                              of.receipt.outcome,
                              std::nullopt,
                              of.receipt.block_id,
                              *digest};
    if (std::holds_alternative<kvstore::Range>(operation.operation) &&
        operation.outcome.status == kvstore::Status::ok) {
        auto range = kvstore::decode_range_result(operation.outcome.result);
        if (!range) {
            return not_proven(range.error().message);
        }
        operation.range = std::move(*range);
    }
    proven.what = std::move(operation);
    return proven;
}

}  // namespace loyal::proof
