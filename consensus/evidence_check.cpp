// Implements check_evidence, with one function for each kind of evidence (docs/internals/protocol/evidence.md). Only
// data covered by the accused replica's signature counts. Anything that another party could have added or altered is
// rejected: attached certificates, the signatures inside a NEW-VIEW, or a body that does not match the header's hash.
#include <algorithm>

#include "consensus/evidence.h"
#include "consensus/evidence_parts.h"
#include "consensus/verifier.h"

namespace loyal::consensus {
namespace {

std::unexpected<Error> unproven(std::string why) {
    return fail(Errc::unauthentic, std::move(why));
}

Result<void> check_signature(const MessageVerifier& verifier, const Evidence& evidence, SignDomain domain,
                             ByteView content, const crypto::Signature& signature) {
    if (!verifier.signature_ok(evidence.culprit, domain, content, signature)) {
        return unproven("a statement was not signed by replica " + std::to_string(evidence.culprit.value) +
                        " of this cluster");
    }
    return {};
}

// Decodes a signed header, and checks that the accused replica signed it as the primary of the header's view.
Result<SignedHeader> check_header(const MessageVerifier& verifier, const Evidence& evidence, ByteView bytes) {
    auto statement = TRY(read_signed_header(bytes));
    const Membership& membership = verifier.membership();
    if (primary_of(statement.header.view, membership.replicas.size()) != evidence.culprit) {
        return unproven("the accused replica is not the primary of the block's view");
    }
    const crypto::Digest id = header_id(membership.context, statement.header);
    TRY(check_signature(verifier, evidence, SignDomain::propose, id.view(), statement.signature));
    return statement;
}

Result<Vote> check_vote(const MessageVerifier& verifier, const Evidence& evidence, ByteView bytes) {
    auto vote = TRY(decode_vote(bytes));
    if (vote.voter != evidence.culprit) {
        return unproven("a vote is not from the accused replica");
    }
    TRY(check_signature(verifier, evidence, SignDomain::vote, vote_content(vote), vote.signature));
    return vote;
}

Result<ViewChange> check_change(const MessageVerifier& verifier, const Evidence& evidence, ByteView bytes) {
    auto change = TRY(decode_view_change(bytes));
    if (change.voter != evidence.culprit || change.has_attachments()) {
        return unproven("a VIEW-CHANGE is not from the accused replica, or has unsigned attachments");
    }
    TRY(check_signature(verifier, evidence, SignDomain::view_change, view_change_content(change), change.signature));
    return change;
}

Result<NewView> check_new_view(const MessageVerifier& verifier, const Evidence& evidence, ByteView bytes) {
    auto message = TRY(decode_new_view(bytes));
    const bool bare = std::ranges::all_of(
        message.view_changes, [](const ViewChange& change) { return change.signature == crypto::Signature{}; });
    if (message.leader != evidence.culprit || message.certificate || !message.headers.empty() || !bare) {
        return unproven("a NEW-VIEW is not from the accused replica, or has unsigned attachments");
    }
    TRY(check_signature(verifier, evidence, SignDomain::new_view, new_view_content(message), message.signature));
    return message;
}

// Checks evidence of two different blocks for the same view and height (E1).
Result<void> check_two_proposals(const MessageVerifier& verifier, const Evidence& evidence) {
    const auto one = TRY(check_header(verifier, evidence, evidence.first));
    const auto other = TRY(check_header(verifier, evidence, evidence.second));
    if (one.header.view != other.header.view || one.header.height != other.header.height ||
        one.header == other.header) {
        return unproven("the two blocks are identical, or differ in view or height");
    }
    return {};
}

// Returns true if path[begin, end) proves that the two votes are on different chains: one vote names the last of these
// headers, and the other names a block at the height just below them that is not their parent.
bool path_proves(const std::vector<Header>& path, const std::vector<crypto::Digest>& ids, std::size_t begin,
                 std::size_t end, const Vote& one, const Vote& other) {
    const Height below = path[begin].height.minus(1);
    const BlockRef top{path[end - 1].height, ids[end - 1]};
    const auto shows = [&](const Vote& low, const Vote& high) {
        const std::vector<BlockRef> lows = heads_of(low);
        const std::vector<BlockRef> highs = heads_of(high);
        return std::ranges::contains(highs, top) && std::ranges::any_of(lows, [&](const BlockRef& head) {
                   return head.height == below && head.id != path[begin].parent;
               });
    };
    return shows(one, other) || shows(other, one);
}

// Checks that the whole path proves the conflict and that no part of it does. Requiring a minimal path gives each
// conflict exactly one encoding.
Result<void> check_path(const ClusterContext& context, const std::vector<Header>& path, const Vote& one,
                        const Vote& other) {
    std::vector<crypto::Digest> ids;
    for (const Header& header : path) {
        if (header.height.value == 0 ||
            (!ids.empty() && (header.parent != ids.back() || header.height != path[ids.size() - 1].height.next()))) {
            return unproven("the headers between the two votes do not form a chain");
        }
        ids.push_back(header_id(context, header));
    }
    for (std::size_t begin = 0; begin < path.size(); ++begin) {
        for (std::size_t end = begin + 1; end <= path.size(); ++end) {
            const bool whole = begin == 0 && end == path.size();
            if (path_proves(path, ids, begin, end, one, other) != whole) {
                return unproven(whole ? "the headers do not show that the two votes are on different chains"
                                      : "the evidence has more headers than it needs");
            }
        }
    }
    return {};
}

// Checks evidence of votes for two conflicting chains in the same view (E2).
Result<void> check_two_votes(const MessageVerifier& verifier, const Evidence& evidence) {
    const auto one = TRY(check_vote(verifier, evidence, evidence.first));
    const auto other = TRY(check_vote(verifier, evidence, evidence.second));
    if (one.view != other.view) {
        return unproven("the two votes are from different views");
    }
    const auto path = TRY(read_path(evidence.path));
    const bool outright = equal_height_conflict(one, other).has_value();
    if (outright == path.empty()) {
        return outright ? Result<void>() : check_path(verifier.membership().context, path, one, other);
    }
    return unproven(outright ? "the votes conflict directly, so the evidence must not have headers"
                             : "the two votes may be on the same chain");
}

// Checks evidence of a VIEW-CHANGE that omits an earlier prepare vote (E3) or commit vote (E4).
Result<void> check_hiding(const MessageVerifier& verifier, const Evidence& evidence) {
    const auto change = TRY(check_change(verifier, evidence, evidence.first));
    const auto vote = TRY(check_vote(verifier, evidence, evidence.second));
    const bool hidden =
        evidence.kind == EvidenceKind::hidden_vote ? hides_prepare(change, vote) : hides_commit(change, vote);
    return hidden ? Result<void>() : unproven("the VIEW-CHANGE is consistent with the vote");
}

// Checks evidence of a signed block with an invalid body (E5). An envelope contains its client's public key, so every
// verifier gets the same result for its signature. An unknown client does not count against the primary, because
// clients can be added and removed.
Result<void> check_bad_proposal(const MessageVerifier& verifier, const Evidence& evidence) {
    const auto statement = TRY(check_header(verifier, evidence, evidence.first));
    if (statement.header.feature_version > feature_version_newest) {
        return unproven("the block uses a newer cluster feature version; verify it with a newer release");
    }
    if (body_root_of(evidence.second) != statement.header.body_root) {
        return unproven("the body does not match the hash in the header");
    }
    const auto block = make_block(verifier.membership().context, statement.header, statement.signature,
                                  std::make_shared<const Bytes>(evidence.second));
    if (!block) {
        return {};
    }
    for (const Envelope& envelope : (*block)->envelopes) {
        if (!verifier.check_authentic(envelope)) {
            return {};
        }
    }
    return unproven("the block's body is valid");
}

// Checks evidence of a NEW-VIEW that does not follow from its VIEW-CHANGE messages (E6).
Result<void> check_bad_new_view(const MessageVerifier& verifier, const Evidence& evidence) {
    const auto message = TRY(check_new_view(verifier, evidence, evidence.first));
    return check_new_view_content(verifier.membership(), message) ? unproven("the NEW-VIEW is valid") : Result<void>();
}

// Checks evidence of two different VIEW-CHANGE or NEW-VIEW messages for the same view (E7).
Result<void> check_two_view_changes(const MessageVerifier& verifier, const Evidence& evidence) {
    if (decode_view_change(evidence.first)) {
        const auto one = TRY(check_change(verifier, evidence, evidence.first));
        const auto other = TRY(check_change(verifier, evidence, evidence.second));
        const bool two = one.new_view == other.new_view && view_change_content(one) != view_change_content(other);
        return two ? Result<void>()
                   : unproven("the two VIEW-CHANGE messages are identical, or are for different views");
    }
    const auto one = TRY(check_new_view(verifier, evidence, evidence.first));
    const auto other = TRY(check_new_view(verifier, evidence, evidence.second));
    const bool two = one.view == other.view && new_view_content(one) != new_view_content(other);
    return two ? Result<void>() : unproven("the two NEW-VIEW messages are identical, or are for different views");
}

}  // namespace

Result<void> check_evidence(const MessageVerifier& verifier, const Evidence& evidence) {
    const Membership& membership = verifier.membership();
    if (membership.fault_model != FaultModel::byzantine) {
        return unproven("there is no evidence in the crash fault model, because replicas do not sign their messages");
    }
    if (evidence.culprit.value >= membership.replicas.size()) {
        return unproven("this cluster has no replica " + std::to_string(evidence.culprit.value));
    }
    TRY(check_shape(evidence));
    switch (evidence.kind) {
        case EvidenceKind::two_proposals: return check_two_proposals(verifier, evidence);
        case EvidenceKind::two_votes: return check_two_votes(verifier, evidence);
        case EvidenceKind::hidden_vote:
        case EvidenceKind::hidden_lock: return check_hiding(verifier, evidence);
        case EvidenceKind::bad_proposal: return check_bad_proposal(verifier, evidence);
        case EvidenceKind::bad_new_view: return check_bad_new_view(verifier, evidence);
        case EvidenceKind::two_view_changes: return check_two_view_changes(verifier, evidence);
    }
    return unproven("unknown kind of evidence");
}

}  // namespace loyal::consensus
