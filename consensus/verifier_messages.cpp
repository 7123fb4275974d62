// Builds the verified form of each peer message from the decoded one.
//
// Each function takes its message apart with a structured binding and returns a new message. A field therefore reaches
// the core only through a check or through claimed(), and a field that is added to a message does not compile until it
// is handled here. Fields that a message has no use for are rejected or left out.
#include <algorithm>
#include <set>
#include <utility>

#include "base/limits.h"
#include "consensus/quorum_switch.h"
#include "consensus/safety_check.h"
#include "consensus/verifier.h"
#include "consensus/view_change_safety.h"

namespace loyal::consensus {
namespace {

std::unexpected<Error> rejected(std::string why) {
    return fail(Errc::unauthentic, std::move(why));
}

// Marks a field that cannot be verified without state, and is therefore only a claim by the authenticated sender. Code
// that reads the field must be correct for every value that the decoder accepts.
template <class T>
T claimed(T value) {
    return value;
}

// Non-voters may not take part in consensus (G9, G10). A removed member serves blocks and state. A learner fetches
// them, compares clocks, and relays its READY statement.
bool non_voter_may_send(const PeerMessage& message, bool was_removed) {
    const auto is = [&]<class... Kind>() { return (std::holds_alternative<Kind>(message) || ...); };
    if (const auto* probe = std::get_if<ClockProbe>(&message)) {
        return !was_removed && probe->padding_bytes == 0;
    }
    return was_removed ? is.operator()<Heartbeat, Blocks, StateChunk>() : is.operator()<Fetch, StateRequest, Relay>();
}

// Checks the fields of a VIEW-CHANGE, but not its signature or attachments (V3).
Result<void> check_view_change_content(const Membership& membership, const ViewChange& message, const RuleSet& rules) {
    if (violates("view-change-voter", message.voter.value >= membership.replicas.size())) {
        return rejected("view change from an unknown replica");
    }
    if ((violates("view-change-lock-view", !message.lock.view.before(message.new_view)) && rules.has("V5-lock-view")) ||
        violates("view-change-epoch", message.new_view <= first_view_of(membership.epoch())) ||
        violates("view-change-last-vote-view", message.last_prep.view >= message.new_view)) {
        return rejected("view change is not for a view after its lock, its last vote and the epoch's start");
    }
    if (message.lock.view.is_genesis() &&
        violates("view-change-genesis-lock", message.lock.block != membership.first_block())) {
        return rejected("view change has a genesis lock on the wrong block");
    }
    return {};
}

}  // namespace

// Implements V5. If the two highest locks have the same rank but different blocks, the message is invalid (E6). This
// must not be an assertion, because a peer can cause it.
Result<void> check_new_view_content(const Membership& membership, const NewView& message, const RuleSet& rules) {
    const Quorum quorum = under_rules(membership.quorum(), rules);
    if (violates("new-view-primary", message.leader != primary_of(message.view, quorum.n))) {
        return rejected("new view is not from the primary of its view");
    }
    if (violates("new-view-size", message.view_changes.size() > quorum.n)) {
        return rejected("new view with too many view changes");
    }
    std::set<ReplicaIndex> voters;
    for (const ViewChange& change : message.view_changes) {
        if ((violates("new-view-other-view", change.new_view != message.view) && rules.has("V5-view")) ||
            (violates("new-view-voter-twice", !voters.insert(change.voter).second) && rules.has("V5-distinct"))) {
            return rejected("new view has a view change for another view, or a duplicate voter");
        }
        TRY(check_view_change_content(membership, change, rules));
    }
    if (violates("new-view-quorum", message.view_changes.size() < quorum.q)) {
        return rejected("new view without a quorum of view changes");
    }
    const auto highest = select_base(message.view_changes, rules);
    const bool raised = highest && rules.has("V4-fast") &&
                        may_be_raised(*highest, message.base, message.view_changes, quorum.fb, membership.window);
    if (violates("new-view-base", highest != message.base && !raised)) {
        return rejected("new view's base block does not follow from a unique highest lock");
    }
    return {};
}

class MessageVerifier::Builder {
 public:
    // `later` receives the envelopes of blocks, whose signatures MessageVerifier::check verifies.
    Builder(const MessageVerifier& verifier, ReplicaIndex from, std::vector<const Envelope*>& later)
        : verifier_(verifier),
          membership_(verifier.membership_),
          rules_(verifier.rules_),
          crash_model_(membership_.fault_model == FaultModel::crash),
          from_(from),
          later_(later) {}

    // ---- Normal case

    // Checks the conditions for accepting a proposal that do not depend on the replica's state (N3).
    Result<Propose> build(Propose message) {
        auto& [block, committed] = message;
        if (violates("proposal-sender", from_ != primary_of(block->header.view, verifier_.quorum_.n))) {
            return rejected("proposal from a replica that is not the primary of its view");
        }
        if (!crash_model_ &&
            violates("proposal-signature",
                     !verifier_.signature_ok(from_, SignDomain::propose, block->id.view(), block->signature))) {
            return rejected("bad signature on a proposal");
        }
        TRY(check_body(*block));
        return Propose{std::move(block), claimed(committed)};
    }

    // The connection authenticates a vote. Voter::prove verifies its signature before it goes into a certificate (N9).
    Result<Vote> build(const Vote& message) const {
        if (violates("vote-sender", message.voter != from_)) {
            return rejected("vote names a different voter than its sender");
        }
        TRY(verifier_.check_vote(message, !rules_.has("N9-late") && rules_.has("N9")));
        const auto& [view, prep, com, voter, signature] = message;
        return Vote{claimed(view), claimed(prep), claimed(com), from_, claimed(signature)};
    }

    Result<Relay> build(Relay message) const {
        auto& [envelope] = message;
        TRY(verifier_.check_authentic(envelope));
        return Relay{std::move(envelope)};
    }

    // ---- View change

    // Checks that a VIEW-CHANGE is valid: its signature, the certificate for its lock, and its attached headers (V3).
    Result<ViewChange> build(ViewChange message) const {
        if (violates("view-change-sender", message.voter != from_)) {
            return rejected("view change names a different voter than its sender");
        }
        ViewChange verified = TRY(signed_part(message));
        verified.certificate = TRY(proof_of(verified.lock, std::move(message.certificate)));
        verified.headers = TRY(headers_below(verified.last_prep.block, std::move(message.headers)));
        return verified;
    }

    // Checks the conditions for accepting a NEW-VIEW that do not depend on the replica's state (V5).
    Result<NewView> build(NewView message) const {
        TRY(check_new_view_content(membership_, message, rules_));
        auto& [view, base, view_changes, certificate, leader, signature, headers] = message;
        if (!crash_model_ &&
            violates("new-view-signature",
                     !verifier_.signature_ok(leader, SignDomain::new_view, new_view_content(message), signature))) {
            return rejected("bad signature on a new view");
        }
        NewView verified{view, base, {}, std::nullopt, leader, signature, {}};
        verified.view_changes = TRY(signed_parts(view_changes));
        const Lock highest = select_base(verified.view_changes, rules_).value_or(base);
        verified.certificate = TRY(proof_of(highest, std::move(certificate)));
        verified.headers = TRY(proof_of_base(verified, highest, headers));
        return verified;
    }

    // ---- Catch-up

    static Result<Fetch> build(Fetch message) {
        auto& [what, from, ids, blocks_max, bytes_max] = message;
        if (violates("fetch-size", ids.size() > limits::fetch_ids_max)) {
            return rejected("fetch requests too many blocks");
        }
        return Fetch{claimed(what), what == Fetch::What::committed ? claimed(from) : Height(),
                     what == Fetch::What::by_id ? claimed(std::move(ids)) : std::vector<crypto::Digest>(),
                     claimed(blocks_max), claimed(bytes_max)};
    }

    Result<Blocks> build(Blocks message) {
        auto& [headers, commit, blocks, prepare, checkpoint] = message;
        if (violates("blocks-header-count", headers.size() > limits::fetch_blocks_max) ||
            violates("blocks-body-count", blocks.size() > 2 * limits::fetch_blocks_max)) {
            return rejected("too many blocks");
        }
        Blocks verified;
        if (checkpoint) {
            if (violates("checkpoint-alone", !headers.empty() || !blocks.empty() || commit || prepare)) {
                return rejected("fetch response has both a checkpoint and blocks");
            }
            // Only the fetched state can confirm `checkpoint->block` beyond its height (S6).
            TRY(verifier_.check_checkpoint(*checkpoint));
            verified.checkpoint = std::move(checkpoint);
            return verified;
        }
        const std::set<crypto::Digest> committed = TRY(ids_of_chain(headers));
        verified.commit = TRY(proof_of_chain(headers, std::move(commit)));
        verified.headers = std::move(headers);
        if (prepare) {
            if (violates("blocks-prepare-kind", prepare->kind != CertKind::prepare) ||
                violates("blocks-prepare-valid", !verifier_.check_certificate(*prepare))) {
                return rejected("fetched blocks with a bad prepare certificate");
            }
            verified.prepare = std::move(prepare);
        }
        for (const BlockPtr& block : blocks) {
            BlockPtr fetched = TRY(fetched_block(block, committed.contains(block->id)));
            verified.blocks.push_back(std::move(fetched));
        }
        return verified;
    }

    // ---- Recovery of lost votes

    // The vote and VIEW-CHANGE in an ECHO should be the receiver's own. This function verifies their signatures, and
    // the core checks that the signer is this replica.
    Result<Echo> build(Echo message) const {
        auto& [vote, view_change, settings] = message;
        Echo verified{std::nullopt, std::nullopt, claimed(std::move(settings))};
        if (vote) {
            TRY(verifier_.check_vote(*vote, true));
            verified.vote = vote;
        }
        if (view_change) {
            verified.view_change = TRY(signed_part(*view_change));
        }
        return verified;
    }

    Result<RecoverAck> build(RecoverAck message) const {
        auto& [nonce, proven, new_view, view_changes] = message;
        RecoverAck verified{claimed(nonce), proven, std::nullopt, {}};
        if (new_view) {
            if (violates("recover-ack-two-proofs", !view_changes.empty()) ||
                violates("recover-ack-new-view", new_view->view != proven)) {
                return rejected("recover ack has an invalid proof for its view");
            }
            verified.new_view = TRY(build(std::move(*new_view)));
            return verified;
        }
        if (view_changes.empty()) {
            if (violates("recover-ack-without-proof", proven != first_view_of(membership_.epoch()))) {
                return rejected("recover ack without a proof");
            }
            return verified;
        }
        if (violates("recover-ack-count", view_changes.size() != verifier_.quorum_.w)) {
            return rejected("recover ack has the wrong number of view changes");
        }
        std::set<ReplicaIndex> voters;
        for (const ViewChange& change : view_changes) {
            if (violates("recover-ack-view", change.new_view < proven) ||
                violates("recover-ack-voter-twice", !voters.insert(change.voter).second)) {
                return rejected("recover ack has an invalid proof for its view");
            }
        }
        verified.view_changes = TRY(signed_parts(view_changes));
        return verified;
    }

    static Result<Recover> build(Recover message) {
        const auto [nonce] = message;
        return Recover{claimed(nonce)};
    }

    // ---- State transfer: the fetcher verifies each chunk against the certified root (S6)

    static Result<StateRequest> build(StateRequest message) {
        auto& [checkpoint, part, index, names, count] = message;
        if (violates("state-request-size", names.size() > limits::state_names_max)) {
            return rejected("request for too many records");
        }
        return StateRequest{claimed(checkpoint), claimed(part), claimed(index), claimed(std::move(names)),
                            claimed(count)};
    }

    static Result<StateChunk> build(StateChunk message) {
        auto& [checkpoint, part, index, available, content] = message;
        return StateChunk{claimed(checkpoint), claimed(part), claimed(index), claimed(available),
                          claimed(std::move(content))};
    }

    // ---- Messages that only describe their sender

    static Result<Heartbeat> build(const Heartbeat& message) {
        const auto& [entered, promised, committed, prepared, hears, part, version_report, proposed, credit_ms,
                     witnessed_ms, is_stalled] = message;
        return Heartbeat{claimed(entered),   claimed(promised),     claimed(committed),      claimed(prepared),
                         claimed(hears),     claimed(part),         claimed(version_report), claimed(proposed),
                         claimed(credit_ms), claimed(witnessed_ms), claimed(is_stalled)};
    }

    static Result<PreVote> build(PreVote message) {
        const auto [new_view] = message;
        return PreVote{claimed(new_view)};
    }

    static Result<PreVoteGrant> build(PreVoteGrant message) {
        const auto [new_view] = message;
        return PreVoteGrant{claimed(new_view)};
    }

    static Result<ClockProbe> build(ClockProbe message) {
        const auto [sent_us, padding_bytes] = message;
        return ClockProbe{claimed(sent_us), claimed(padding_bytes)};
    }

    static Result<ClockAnswer> build(ClockAnswer message) {
        const auto [probe_us, received_us, sent_us, system_us] = message;
        return ClockAnswer{claimed(probe_us), claimed(received_us), claimed(sent_us), claimed(system_us)};
    }

 private:
    // Rejects a block that contains the same envelope twice, which a correct primary never proposes. Blocks of feature
    // version 0 are exempt. Queues the envelope signatures for verification.
    Result<void> check_body(const Block& block) {
        std::set<crypto::Digest> seen;
        for (const Envelope& envelope : block.envelopes) {
            const bool again = !seen.insert(envelope.digest).second;
            if (violates("envelope-twice", again && block.header.feature_version >= feature_version_unique_envelopes) &&
                rules_.has("N3-equal")) {
                return rejected("block with the same envelope twice");
            }
            if (!crash_model_) {
                later_.push_back(&envelope);
            }
        }
        return {};
    }

    // A commit certificate covers the body of a block, but not the primary's signature, which is not part of any hash.
    // The signature is stored and forwarded, so it must be valid even on a committed block. Releases before 0.3.0 may
    // have stored an invalid one, possibly in the only copy of the block, so such a block is accepted with its
    // signature removed.
    Result<BlockPtr> fetched_block(const BlockPtr& block, bool is_committed) {
        if (crash_model_) {
            return block;
        }
        if (violates("fetched-signature", !verifier_.has_primary_signature(*block))) {
            if (violates("unsigned-block-uncommitted", !is_committed) ||
                violates("unsigned-block-rules", block->header.feature_version >= feature_version_block_budget)) {
                return rejected("fetched block lacks its primary's signature");
            }
            return std::make_shared<const Block>(Block{block->header, {}, block->body, block->id, block->envelopes});
        }
        if (!is_committed) {
            TRY(check_body(*block));
        }
        return block;
    }

    // Returns the view change without its attachments, which its signature does not cover.
    Result<ViewChange> signed_part(const ViewChange& message) const {
        const auto& [new_view, lock, last_prep, voter, signature, certificate, headers] = message;
        TRY(check_view_change_content(membership_, message, rules_));
        if (!crash_model_ &&
            violates("view-change-signature", !verifier_.signature_ok(voter, SignDomain::view_change,
                                                                      view_change_content(message), signature))) {
            return rejected("bad signature on a view change");
        }
        return ViewChange{new_view, lock, last_prep, voter, signature, std::nullopt, {}};
    }

    Result<std::vector<ViewChange>> signed_parts(const std::vector<ViewChange>& messages) const {
        std::vector<ViewChange> verified;
        verified.reserve(messages.size());
        for (const ViewChange& message : messages) {
            ViewChange change = TRY(signed_part(message));
            verified.push_back(std::move(change));
        }
        return verified;
    }

    // Returns the prepare certificate that proves `lock`, or nullopt for a lock that needs none.
    Result<std::optional<Certificate>> proof_of(const Lock& lock, std::optional<Certificate> certificate) const {
        if (crash_model_ || lock.view.is_genesis()) {
            if (violates("lock-needs-no-certificate", certificate.has_value())) {
                return rejected("certificate for a lock that needs none");
            }
            return std::nullopt;
        }
        if (violates("lock-without-certificate", !certificate) ||
            violates("lock-certificate-kind", certificate.value().kind != CertKind::prepare) ||
            violates("lock-certificate-view", !lock.view.is(certificate->view)) ||
            violates("lock-certificate-height", certificate->target.height != lock.block.height) ||
            violates("lock-certificate-block", header_id(membership_.context, certificate->target) != lock.block.id)) {
            return rejected("certificate that does not prove its lock");
        }
        TRY(verifier_.check_certificate(*certificate));
        return certificate;
    }

    // Returns `headers` if they are the chain from `top` downwards.
    Result<std::vector<Header>> headers_below(BlockRef top, std::vector<Header> headers) const {
        if (violates("reported-header-count",
                     headers.size() > (crash_model_ ? 0 : votes_above_lock_max(membership_.window)))) {
            return rejected("view change with too many headers");
        }
        for (const Header& header : headers) {
            if (violates("reported-header-height", header.height != top.height) ||
                violates("reported-header-id", header_id(membership_.context, header) != top.id)) {
                return rejected("view change has headers that are not the chain of its last vote");
            }
            top = {top.height.minus(1), header.parent};
        }
        return headers;
    }

    // Recomputes the base block from the signed VIEW-CHANGE messages (V4), and returns the headers that the computation
    // used. The base can be above the highest lock only if the locked block's feature version allows fast commits.
    Result<std::vector<Header>> proof_of_base(const NewView& message, const Lock& highest,
                                              const std::vector<Header>& given) const {
        const std::uint64_t window = membership_.window;
        if (violates("new-view-header-count", given.size() > verifier_.quorum_.n * votes_above_lock_max(window))) {
            return rejected("new view with too many headers");
        }
        if (!message.certificate || !may_hide_fast_commits(message.certificate->target, rules_)) {
            if (violates("base-without-fast-commits", message.base != highest)) {
                return rejected("new view's base block is not proven by a certificate");
            }
            return std::vector<Header>();
        }
        Headers headers;
        add_headers(membership_.context, given, headers);
        if (violates("base-recomputed", raise_base(highest, message.view_changes, headers, verifier_.quorum_.fb,
                                                   window) != message.base)) {
            return rejected("new view's base block does not follow from its view changes");
        }
        return headers_of_reports(highest, message.view_changes, headers, window);
    }

    Result<std::set<crypto::Digest>> ids_of_chain(const std::vector<Header>& headers) const {
        std::set<crypto::Digest> ids;
        for (std::size_t i = 0; i < headers.size(); ++i) {
            const crypto::Digest id = header_id(membership_.context, headers[i]);
            if (i + 1 < headers.size() &&
                (violates("fetched-header-parent", headers[i + 1].parent != id) ||
                 violates("fetched-header-height", headers[i + 1].height != headers[i].height.next()))) {
                return rejected("fetched headers are not hash-linked");
            }
            ids.insert(id);
        }
        return ids;
    }

    // Returns the commit certificate of the last header, or nullopt if the headers need none.
    Result<std::optional<Certificate>> proof_of_chain(const std::vector<Header>& headers,
                                                      std::optional<Certificate> commit) const {
        if (crash_model_ || headers.empty()) {
            if (violates("commit-not-needed", commit.has_value())) {
                return rejected("fetch response has an unneeded commit certificate");
            }
            return std::nullopt;
        }
        if (violates("fetched-without-certificate", !commit) ||
            violates("fetched-certificate-kind", commit.value().kind != CertKind::commit) ||
            violates("fetched-certificate-target", commit->target != headers.back())) {
            return rejected("fetched headers without their commit certificate");
        }
        TRY(verifier_.check_certificate(*commit));
        return commit;
    }

    const MessageVerifier& verifier_;
    const Membership& membership_;
    const RuleSet& rules_;
    const bool crash_model_;
    const ReplicaIndex from_;
    std::vector<const Envelope*>& later_;
};

Result<MessageVerifier::Checking> MessageVerifier::begin(PeerMessage message, ReplicaIndex from) const {
    if (from.value >= quorum_.n &&
        (violates("sender-known", from.value >= places_max) ||
         violates("sender-votes", !non_voter_may_send(message, from.value < membership_.first_learner())))) {
        return rejected("sender is not a replica of this cluster");
    }
    Checking checking;
    Builder builder(*this, from, checking.envelopes_);
    // Blocks are shared and do not move, so the pointers to their envelopes stay valid.
    const auto build = [&builder](auto& decoded) -> Result<PeerMessage> {
        return TRY(builder.build(std::move(decoded)));
    };
    checking.message_ = TRY(std::visit(build, message));
    return checking;
}

Result<void> MessageVerifier::check_new_view(const NewView& message) const {
    std::vector<const Envelope*> no_envelopes;
    TRY(Builder(*this, message.leader, no_envelopes).build(message));
    return {};
}

}  // namespace loyal::consensus
