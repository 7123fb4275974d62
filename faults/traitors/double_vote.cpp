// The Byzantine behavior `double-vote`: votes for two blocks at the same view and height. For each real vote, half of
// the peers receive a correctly signed conflicting vote instead, and one peer in four receives both. If the peer itself
// voted for a different block, the conflicting vote is for that block, which helps an equivocating primary on both
// sides. Otherwise it is for a block that does not exist. A peer that votes for a different block than this replica
// also promptly receives a prepare and a commit vote for that block.
#include <array>

#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::BlockRef;
using consensus::Height;
using consensus::ReplicaIndex;
using consensus::Vote;

constexpr std::size_t remembered_heights = 256;
constexpr std::uint64_t both_one_in = 4;

class DoubleVote final : public FaultModel {
 public:
    explicit DoubleVote(const FaultContext& context)
        : context_(context), signer_(context_), latest_votes_(context.membership.replicas.size()) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] bool from_peer(ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 private:
    struct PeerVote {  // latest vote of a peer
        consensus::View view;
        BlockRef prep;
        bool to_be_confirmed = false;
    };
    [[nodiscard]] Vote other_vote(ReplicaIndex to, const Vote& vote) const;
    [[nodiscard]] BlockRef other(const BlockRef& block) const {
        return {block.height, crypto::digest_of("double-vote", block.id.view())};
    }

    FaultContext context_;
    UnguardedSigner signer_;
    std::map<Height, crypto::Digest> voted_;  // the blocks that this replica voted to prepare in `view_`
    consensus::View view_;
    std::vector<PeerVote> latest_votes_;
    std::uint64_t draws_ = 0;
};

Vote DoubleVote::other_vote(ReplicaIndex to, const Vote& vote) const {
    Vote lie = vote;
    const PeerVote& peer = latest_votes_[to.value];
    const bool differs = peer.view == vote.view && peer.prep.height == vote.prep.height && peer.prep.id != vote.prep.id;
    lie.prep = differs ? peer.prep : other(vote.prep);
    if (vote.has_commit()) {
        lie.com = vote.com.height == vote.prep.height ? lie.prep : other(vote.com);
    }
    return signer_.sign(lie);
}

std::vector<PeerSend> DoubleVote::to_peer(PeerSend send) {
    const auto* vote = std::get_if<Vote>(&send.message);
    if (vote == nullptr || vote->voter != context_.self) {
        return one(std::move(send));
    }
    if (vote->view != view_ || voted_.size() >= remembered_heights) {
        view_ = vote->view;
        voted_.clear();
    }
    voted_[vote->prep.height] = vote->prep.id;
    const std::uint64_t draw = mix(context_.seed + ++draws_);
    const Vote lie = other_vote(send.to, *vote);
    if (draw % both_one_in == 0) {
        return {PeerSend{send.to, lie}, std::move(send)};
    }
    // Use the same half of the peers for a whole view, so that each side sees consistent votes.
    const bool lied_to = (mix(context_.seed ^ mix(view_.value) ^ send.to.value) & 1U) != 0;
    return lied_to ? std::vector{PeerSend{send.to, lie}} : one(std::move(send));
}

bool DoubleVote::from_peer(ReplicaIndex from, const consensus::PeerMessage& message) {
    if (const auto* vote = std::get_if<Vote>(&message); vote != nullptr && vote->voter == from) {
        PeerVote& peer = latest_votes_[from.value];
        const auto own = voted_.find(vote->prep.height);
        const bool differs = vote->view == view_ && own != voted_.end() && own->second != vote->prep.id;
        const bool is_new = peer.view != vote->view || peer.prep != vote->prep;
        peer = {vote->view, vote->prep, (differs && is_new) || (peer.to_be_confirmed && !is_new)};
    }
    return true;
}

TraitorActions DoubleVote::tick(std::uint64_t) {
    TraitorActions actions;
    for (std::size_t i = 0; i < latest_votes_.size(); ++i) {
        if (std::exchange(latest_votes_[i].to_be_confirmed, false)) {
            Vote vote;
            vote.view = latest_votes_[i].view;
            vote.prep = vote.com = latest_votes_[i].prep;
            vote.voter = context_.self;
            actions.sends.push_back(PeerSend{ReplicaIndex(static_cast<std::uint16_t>(i)), signer_.sign(vote)});
        }
    }
    return actions;
}

}  // namespace

const BehaviourKind traitors::double_vote{
    {"double-vote", "", "votes for two different blocks at the same view and height", "votes twice"},
    make<DoubleVote>,
    nullptr,
    {"writes to vote on"}};

}  // namespace loyal::faults
