#include "sim/rounds/forger.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "consensus/elapsed_time.h"

namespace loyal::sim {

using consensus::BlockRef;
using consensus::Certificate;
using consensus::Header;
using consensus::NewView;
using consensus::ReplicaIndex;
using consensus::SignDomain;
using consensus::View;
using consensus::ViewChange;

void Forger::see(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        if (headers_.emplace(propose->block->id, propose->block->header).second) {
            blocks_.push_back(propose->block->ref());
        }
    } else if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        votes_[{vote->view, vote->prep}].emplace(vote->voter, *vote);
    } else if (const auto* change = std::get_if<ViewChange>(&message)) {
        view_changes_[change->voter].try_emplace(change->new_view, *change);
    }
}

crypto::Signature Forger::sign(ReplicaIndex signer, SignDomain domain, ByteView content) const {
    return keys_.at(signer)->sign(consensus::signed_bytes(membership_.context, domain, content));
}

consensus::Vote Forger::vote(ReplicaIndex voter, View view, const BlockRef& prep, const BlockRef& com) const {
    consensus::Vote made{view, prep, com, voter, {}};
    made.signature = sign(voter, SignDomain::vote, consensus::vote_content(made));
    return made;
}

// Returns the prepare certificates that the Byzantine replicas can complete with their own votes, lowest first. No
// correct replica needs to hold them.
std::vector<Certificate> Forger::certificates_before(View view) const {
    const std::size_t q = membership_.quorum().q;
    std::vector<Certificate> found;
    for (const auto& [subject, votes] : votes_) {
        const auto& [voted_in, block] = subject;
        if (voted_in >= view || votes.size() + keys_.size() < q) {
            continue;
        }
        Certificate certificate{consensus::CertKind::prepare, voted_in, headers_.at(block.id), {}, {}};
        for (const auto& [id, key] : keys_) {
            certificate.votes.push_back(vote(id, voted_in, block, {}));
        }
        for (auto seen = votes.begin(); certificate.votes.size() < q; ++seen) {
            certificate.votes.push_back(seen->second);
        }
        found.push_back(std::move(certificate));
    }
    return found;
}

// Uses the votes of a certificate for the parent of its block, or for a rival of that block. The former is valid if
// both blocks are of the certificate's view.
Certificate Forger::for_other_block(Certificate certificate, Random& random) const {
    const Header target = certificate.target;
    const bool prefers_rival = random.one_in(2);
    if (const auto parent = headers_.find(target.parent); parent != headers_.end() && !random.one_in(3)) {
        certificate.target = parent->second;
        certificate.path = {target};
    }
    for (const BlockRef& block : blocks_) {
        const Header& rival = headers_.at(block.id);
        if (prefers_rival && rival.height == target.height && rival != target) {
            certificate.target = rival;
            certificate.path.clear();
        }
    }
    return certificate;
}

ViewChange Forger::view_change(ReplicaIndex voter, View view, Random& random) const {
    ViewChange made;
    made.new_view = view;
    made.voter = voter;
    made.lock.block = made.last_prep.block = membership_.first_block();
    if (const auto known = random.one_in(2) ? certificates_before(view) : std::vector<Certificate>(); !known.empty()) {
        Certificate certificate = random.one_in(4) ? known[random.below(known.size())] : known.back();
        if (Certificate other = for_other_block(certificate, random); verifier_.check_certificate(other)) {
            certificate = std::move(other);
        }
        made.lock = {consensus::LockView(certificate.view),
                     {certificate.target.height, consensus::header_id(membership_.context, certificate.target)}};
        made.certificate = std::move(certificate);
    }
    if (!blocks_.empty() && random.one_in(4)) {
        const std::size_t age = random.below(std::min<std::size_t>(blocks_.size(), 3));
        made.last_prep = {view.minus(1), blocks_[blocks_.size() - 1 - age]};
        for (auto at = headers_.find(made.last_prep.block.id);
             at != headers_.end() && made.headers.size() < consensus::votes_above_lock_max(membership_.window);
             at = headers_.find(at->second.parent)) {
            made.headers.push_back(at->second);
        }
    }
    made.signature = sign(voter, SignDomain::view_change, consensus::view_change_content(made));
    return made;
}

std::optional<NewView> Forger::new_view(View view, const std::vector<ViewChange>& own,
                                        const std::vector<ReplicaIndex>& voters, Random& random) const {
    std::vector<ViewChange> changes = own;
    for (const ReplicaIndex voter : voters) {
        const auto sent = view_changes_.find(voter);
        if (sent != view_changes_.end() && sent->second.contains(view) && changes.size() < membership_.quorum().q) {
            changes.push_back(sent->second.at(view));
        }
    }
    const auto flaw = static_cast<Flaw>(random.below(static_cast<std::uint64_t>(Flaw::none)));
    for (const Flaw each : {flaw, Flaw::none}) {
        if (auto made = compose(view, changes, each); made && verifier_.verify(*made, made->leader)) {
            return made;
        }
    }
    return std::nullopt;
}

// The first of `changes` is that of a Byzantine replica.
std::optional<NewView> Forger::compose(View view, std::vector<ViewChange> changes, Flaw flaw) const {
    for (ViewChange& change : changes) {
        if (flaw == Flaw::same_voter && &change != &changes.front()) {
            change = changes.front();
        } else if (flaw == Flaw::old_views && !keys_.contains(change.voter)) {
            change = view_changes_.at(change.voter).begin()->second;
        }
    }
    changes.resize(flaw == Flaw::too_few ? changes.size() - 1 : changes.size());
    const auto highest = consensus::select_base(changes);
    if (!highest) {
        return std::nullopt;
    }
    NewView made;
    made.view = view;
    made.leader = consensus::primary_of(view, membership_.replicas.size());
    made.base = *highest;
    for (const ViewChange& change : changes) {
        made.base = flaw == Flaw::lowest_lock && change.lock.rank() < made.base.rank() ? change.lock : made.base;
    }
    for (ViewChange& change : changes) {
        made.certificate = change.lock == made.base ? change.certificate : made.certificate;
        change.drop_attachments();
    }
    if (made.certificate && made.base == *highest && flaw != Flaw::not_raised) {
        const std::uint64_t window = membership_.window;
        const auto raised = consensus::raise_base(*highest, changes, headers_, membership_.quorum().fb, window);
        if (!raised) {
            return std::nullopt;  // A report names a block whose header the forger has not seen.
        }
        made.headers = consensus::headers_of_reports(*highest, changes, headers_, window);
        made.base = *raised;
    }
    made.view_changes = std::move(changes);
    made.signature = sign(made.leader, SignDomain::new_view, consensus::new_view_content(made));
    return made;
}

consensus::BlockPtr Forger::block(View view, const BlockRef& parent, const consensus::Envelope& envelope,
                                  consensus::Hlc earliest) {
    Header header;
    header.view = view;
    header.height = parent.height.next();
    header.parent = parent.id;
    header.executed = header.height.minus(membership_.window);
    const auto digest = digests_.find(header.executed);
    if (digest == digests_.end()) {
        return nullptr;
    }
    header.executed_digest = digest->second;
    const auto body = std::make_shared<const Bytes>(consensus::make_body({envelope}));
    header.body_root = consensus::body_root_of(*body);
    header.body_bytes = static_cast<std::uint32_t>(body->size());
    header.envelopes = 1;
    const auto below = headers_.find(parent.id);
    header.hlc =
        timestamp_stating(below == headers_.end() ? consensus::Hlc() : below->second.hlc, earliest.wall_ms(), 0);
    header.feature_version = consensus::feature_version_newest;
    const crypto::Signature signature =
        sign(consensus::primary_of(view, membership_.replicas.size()), SignDomain::propose,
             consensus::header_id(membership_.context, header).view());
    auto made = consensus::make_block(membership_.context, header, signature, body);
    LOYAL_ASSERT(made.has_value(), "a forged block must match its header");
    see(consensus::Propose{*made, {}});
    return std::move(*made);
}

}  // namespace loyal::sim
