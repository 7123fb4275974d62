// The Byzantine behavior `vote-ahead`: tries to make correct replicas commit a block that they cannot prove to a peer.
// As primary, the replica sends one block to the smallest group that can lock it. It then proposes more than a window
// of invented blocks on top, and votes to commit the last of them. That vote completes a quorum for the first block,
// but is too far ahead of it for a certificate's path (N6).
#include <algorithm>
#include <set>
#include <utility>

#include "consensus/quorum.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

class VoteAhead final : public FaultModel {
 public:
    explicit VoteAhead(const FaultContext& context)
        : context_(context), signer_(context_), chosen_(others_of(context_)) {
        chosen_.resize(context_.membership.quorum().q - 1);
    }

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t) override { return {.sends = vote_ahead(), .submissions = {}}; }

 private:
    [[nodiscard]] consensus::Vote vote_for(const consensus::BlockRef& prep, const consensus::BlockRef& com) const {
        return signer_.sign(consensus::Vote{target_->header.view, prep, com, context_.self, {}});
    }
    [[nodiscard]] std::vector<PeerSend> vote_ahead();

    FaultContext context_;
    UnguardedSigner signer_;
    ViewWatch watch_{context_};
    std::vector<consensus::ReplicaIndex> chosen_;
    consensus::BlockPtr target_;                 // The first block that this replica proposed in its latest turn.
    std::set<consensus::ReplicaIndex> waiting_;  // The chosen replicas that have not voted to commit the target yet.
    bool voted_ahead_ = false;
};

std::vector<PeerSend> VoteAhead::to_peer(PeerSend send) {
    watch_.sent(send.message);
    const auto* propose = std::get_if<consensus::Propose>(&send.message);
    if (propose != nullptr && (target_ == nullptr || target_->header.view < propose->block->header.view)) {
        target_ = propose->block;
        waiting_ = {chosen_.begin(), chosen_.end()};
        voted_ahead_ = false;
    }
    if (target_ == nullptr || target_->header.view != watch_.entered()) {
        return one(std::move(send));
    }
    std::vector<PeerSend> sends = vote_ahead();
    if (propose != nullptr && propose->block->id == target_->id && std::ranges::contains(chosen_, send.to)) {
        sends.push_back(send);
        sends.push_back({send.to, vote_for(target_->ref(), {})});
    } else if (propose == nullptr && !std::holds_alternative<consensus::Vote>(send.message) &&
               !std::holds_alternative<consensus::Blocks>(send.message)) {
        sends.push_back(std::move(send));
    }
    return sends;
}

bool VoteAhead::from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) {
    const auto* vote = std::get_if<consensus::Vote>(&message);
    if (vote != nullptr && target_ != nullptr && vote->com == target_->ref()) {
        waiting_.erase(from);
    }
    return true;
}

// Waits until the chosen replicas have locked the target. A peer keeps only this replica's latest vote, and needs the
// earlier vote to form its lock.
std::vector<PeerSend> VoteAhead::vote_ahead() {
    if (target_ == nullptr || !waiting_.empty() || std::exchange(voted_ahead_, true)) {
        return {};
    }
    std::vector<consensus::PeerMessage> messages;
    consensus::BlockPtr last = target_;
    for (std::uint64_t i = 0; i <= context_.membership.window; ++i) {
        consensus::Header header = last->header;
        header.height = header.height.next();
        header.executed = header.height.minus(context_.membership.window);
        header.parent = last->id;
        header.flags = consensus::flag_none;
        last = signer_.block(header, {}, context_.signer);
        if (last == nullptr) {
            return {};
        }
        messages.emplace_back(consensus::Propose{last, {}});
    }
    messages.emplace_back(vote_for(last->ref(), last->ref()));
    std::vector<PeerSend> sends;
    for (const consensus::ReplicaIndex to : chosen_) {
        for (const consensus::PeerMessage& message : messages) {
            sends.push_back({to, message});
        }
    }
    return sends;
}

}  // namespace

const BehaviourKind traitors::vote_ahead{
    {"vote-ahead", "", "as primary, votes so far ahead of a block that no certificate can prove its commit",
     "votes far ahead"},
    make<VoteAhead>,
    nullptr,
    {"a write", true}};

}  // namespace loyal::faults
