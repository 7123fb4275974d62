// Verifies the components of messages: signatures, envelopes, votes, certificates and checkpoint proofs.
#include "consensus/verifier.h"

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/quorum_switch.h"
#include "consensus/safety_check.h"

namespace loyal::consensus {
namespace {

Result<void> reject(std::string why) {
    return fail(Errc::unauthentic, std::move(why));
}

// Returns the ids of the certificate's target and of the headers on its path.
Result<std::vector<crypto::Digest>> ids_on_path(const ClusterContext& context, const Certificate& certificate) {
    std::vector<crypto::Digest> ids{header_id(context, certificate.target)};
    for (const Header& header : certificate.path) {
        if (violates("path-height", header.height != certificate.target.height.plus(ids.size())) ||
            violates("path-parent", header.parent != ids.back())) {
            return fail(Errc::unauthentic, "certificate path is not hash-linked");
        }
        ids.push_back(header_id(context, header));
    }
    return ids;
}

}  // namespace

MessageVerifier::MessageVerifier(const Membership& membership, const crypto::SignatureVerifier& signatures,
                                 const std::vector<std::string>& rules_off)
    : membership_(membership),
      signatures_(signatures),
      quorum_(under_rules(membership.quorum(), RuleSet(rules_off))),
      rules_(rules_off) {}

bool MessageVerifier::signature_ok(ReplicaIndex signer, SignDomain domain, ByteView content,
                                   const crypto::Signature& signature) const {
    if (violates("signer-known", signer.value >= membership_.replicas.size())) {
        return false;
    }
    return signatures_.verify(membership_.replicas.at(signer.value), signed_bytes(membership_.context, domain, content),
                              signature);
}

Result<crypto::Verified<PeerMessage>> MessageVerifier::verify(PeerMessage message, ReplicaIndex from) const {
    Checking checking = TRY(begin(std::move(message), from));
    const Checking::Checked checked = TRY(check(checking.take(checking.left())));
    accept(checking, checked);
    return finish(std::move(checking));
}

Result<MessageVerifier::Checking::Checked> MessageVerifier::check(Checking::Part part) const {
    for (const Envelope* envelope : part) {
        TRY(check_authentic(*envelope));
    }
    return Checking::Checked(part);
}

void MessageVerifier::accept(Checking& checking, const Checking::Checked& checked) {
    const auto first = static_cast<std::size_t>(checked.part_.data() - checking.envelopes_.data());
    LOYAL_ASSERT(first <= checking.taken_ && checked.part_.size() <= checking.taken_ - first,
                 "a part must be returned to the Checking that it was taken from");
    std::ranges::fill(std::span(checking.envelopes_).subspan(first, checked.part_.size()), nullptr);
}

crypto::Verified<PeerMessage> MessageVerifier::finish(Checking checking) const {
    LOYAL_ASSERT(std::ranges::all_of(checking.envelopes_, [](const Envelope* each) { return each == nullptr; }),
                 "all signatures must be checked before finish()");
    return {std::move(checking.message_), {}};
}

std::optional<crypto::Verified<Envelope>> MessageVerifier::relayed(const crypto::Verified<PeerMessage>& message) {
    const auto* relay = std::get_if<Relay>(&*message);
    return relay == nullptr ? std::nullopt : std::optional(crypto::Verified<Envelope>(relay->envelope, {}));
}

crypto::Verified<PeerMessage> MessageVerifier::own(PeerMessage message) const {
    return {std::move(message), {}};
}

Result<crypto::Verified<Envelope>> MessageVerifier::verify_envelope(Envelope envelope,
                                                                    std::optional<ClientId> link_client) const {
    if (violates("envelope-client", link_client && *link_client != envelope.client)) {
        return fail(Errc::unauthentic, "envelope belongs to a different client than the connection");
    }
    TRY(check_authentic(envelope));
    return crypto::Verified<Envelope>(std::move(envelope), {});
}

// Verifies the client's signature. parse_envelope has already checked that the key matches the client ID.
Result<void> MessageVerifier::check_authentic(const Envelope& envelope) const {
    if (membership_.fault_model == FaultModel::byzantine &&
        violates("envelope-signature",
                 !signatures_.verify(envelope.key,
                                     signed_bytes(membership_.context, SignDomain::submit, envelope.digest.view()),
                                     envelope.signature))) {
        return fail(Errc::unauthentic, "bad signature on an envelope");
    }
    return {};
}

Result<void> MessageVerifier::check_vote(const Vote& vote, bool with_signature) const {
    const auto& [view, prep, com, voter, signature] = vote;
    if (violates("vote-voter", voter.value >= quorum_.n)) {
        return reject("vote from an unknown replica");
    }
    if (violates("vote-commit-above-prepare", com.height > prep.height) ||
        violates("vote-commit-beside-prepare", com.height == prep.height && com.id != prep.id)) {
        return reject("vote commits a block that it does not prepare");
    }
    if (membership_.fault_model == FaultModel::byzantine && with_signature &&
        violates("vote-signature", !signature_ok(voter, SignDomain::vote, vote_content(vote), signature))) {
        return reject("bad signature on a vote");
    }
    return {};
}

Result<void> MessageVerifier::check_certificate(const Certificate& certificate) const {
    return check_certificate(certificate, true);
}

Result<void> MessageVerifier::check_own_certificate(const Certificate& certificate) const {
    return check_certificate(certificate, false);
}

// A valid certificate has votes from a quorum of distinct replicas, all of the same view, and each vote names the
// target or a block on the hash-linked path (rule cert_ok in docs/internals/protocol/messages.md; pitfalls 1, 8 and
// 16).
Result<void> MessageVerifier::check_certificate(const Certificate& certificate, bool with_signatures) const {
    const auto& [kind, view, target, path, votes] = certificate;
    if (violates("certificate-in-crash-model", membership_.fault_model == FaultModel::crash)) {
        return reject("certificates do not exist in the crash fault model");
    }
    if (is_past(view)) {
        return check_past_commit(certificate);
    }
    if (violates("certificate-path-length", path.size() > membership_.window)) {
        return reject("certificate path is longer than the window");
    }
    const Height genesis = membership_.handovers.empty() ? Height() : membership_.handovers.back()->last.height;
    if (violates("certificate-size", votes.size() > quorum_.n)) {
        return reject("certificate has more votes than the cluster has replicas");
    }
    if (violates("certificate-target-view", target.view > view)) {
        return reject("certificate is for a block from a later view");
    }
    if (violates("certificate-target-height", target.height <= genesis)) {
        return reject("certificate is for a block from before the start of this epoch");
    }
    const std::vector<crypto::Digest> ids = TRY(ids_on_path(membership_.context, certificate));
    std::set<ReplicaIndex> voters;
    for (const Vote& vote : votes) {
        if (violates("certificate-vote-view", vote.view != view) ||
            violates("certificate-voter-twice", !voters.insert(vote.voter).second)) {
            return reject("certificate has a vote from another view, or a duplicate voter");
        }
        TRY(check_certified_vote(certificate, ids, vote));
        TRY(check_vote(vote, with_signatures));
    }
    return violates("certificate-quorum", voters.size() < quorum_.q) ? reject("certificate without a quorum")
                                                                     : Result<void>();
}

// A prepare vote for a descendant of the target counts only if all blocks in between were proposed in the certificate's
// view. Otherwise a block below the view's base could be certified and outrank newer locks (pitfall 16).
Result<void> MessageVerifier::check_certified_vote(const Certificate& certificate,
                                                   const std::vector<crypto::Digest>& path_ids,
                                                   const Vote& vote) const {
    const BlockRef& head = certificate.kind == CertKind::prepare ? vote.prep : vote.com;
    const Height target = certificate.target.height;
    if (violates("certificate-vote-below", head.height < target) ||
        violates("certificate-vote-above", head.height > target.plus(certificate.path.size()))) {
        return reject("certificate has a vote for a height outside its path");
    }
    const std::size_t above = head.height.value - target.value;
    if (violates("certificate-vote-chain", head.id != path_ids.at(above)) && rules_.has("cert-path")) {
        return reject("certificate has a vote for another chain");
    }
    const auto is_older = [&](const Header& header) { return header.view != certificate.view; };
    const auto path = certificate.path.begin();
    if (certificate.kind == CertKind::prepare &&
        violates("certificate-below-base", std::any_of(path, path + static_cast<std::ptrdiff_t>(above), is_older)) &&
        rules_.has("cert-base")) {
        return reject("prepare certificate is for a block below its view's base block");
    }
    return {};
}

// Verifies a commit certificate from an earlier epoch against that epoch's members. The keys of removed members may
// have leaked, so the certificate must not go beyond the block at which the epoch is known to have ended.
Result<void> MessageVerifier::check_past_commit(const Certificate& certificate) const {
    const Epoch epoch = epoch_of(certificate.view);
    const Header& last = membership_.handovers[epoch.value]->last;
    if ((violates("past-certificate-kind", certificate.kind != CertKind::commit) && rules_.has("G2")) ||
        violates("past-certificate-end", certificate.target.height >= last.height && certificate.target != last)) {
        return reject("certificate from an earlier epoch is not a commit within that epoch");
    }
    const Membership then = membership_.in(epoch);
    return MessageVerifier(then, signatures_).check_certificate(certificate);
}

bool MessageVerifier::has_primary_signature(const Block& block) const {
    if (is_past(block.header.view)) {
        const Membership then = membership_.in(epoch_of(block.header.view));
        return MessageVerifier(then, signatures_).has_primary_signature(block);
    }
    return signature_ok(primary_of(block.header.view, quorum_.n), SignDomain::propose, block.id.view(),
                        block.signature);
}

Result<void> MessageVerifier::check_checkpoint(const CheckpointProof& proof) const {
    const auto& [block, headers, commit] = proof;
    const CheckpointGrid grid = membership_.grid();
    if (violates("checkpoint-without-headers", headers.empty()) ||
        violates("checkpoint-size", headers.size() > limits::fetch_blocks_max)) {
        return reject("checkpoint proof has no headers or too many");
    }
    const Header& carrier = headers.front();
    const bool may_be_extra =
        carrier.feature_version >= feature_version_extra_checkpoints && grid.fits_extra(block.height);
    if (violates("checkpoint-at-genesis", block.height.value == 0) ||
        violates("checkpoint-off-grid", !grid.has(block.height) && !may_be_extra) ||
        violates("checkpoint-not-named", carrier.checkpoint != block.height) ||
        violates("checkpoint-carrier-height", carrier.height != grid.carrier_of(block.height))) {
        return reject("checkpoint height is invalid or does not match the proof's first header");
    }
    for (std::size_t i = 1; i < headers.size(); ++i) {
        if (violates("checkpoint-header-height", headers[i].height != headers[i - 1].height.next()) ||
            violates("checkpoint-header-parent", headers[i].parent != header_id(membership_.context, headers[i - 1]))) {
            return reject("checkpoint proof's headers are not hash-linked");
        }
    }
    if (membership_.fault_model == FaultModel::crash) {
        return violates("checkpoint-certificate-in-crash-model", commit.has_value())
                   ? reject("checkpoint with a certificate in the crash fault model")
                   : Result<void>();
    }
    if (violates("checkpoint-without-certificate", !commit) ||
        violates("checkpoint-certificate-kind", commit.value().kind != CertKind::commit) ||
        violates("checkpoint-certificate-target", commit->target != headers.back())) {
        return reject("checkpoint without its commit certificate");
    }
    return check_certificate(*commit);
}

}  // namespace loyal::consensus
