// The Byzantine behavior `equivocate`: as primary, proposes two correctly signed blocks for the same view and height.
// This is the attack that PBFT's prepare phase defends against. Some backup replicas, chosen randomly for each view,
// receive the second block and the primary's vote for it. Each side sees a consistent chain, because the second blocks
// are chained to each other. Occasionally the primary also sends its vote for the other side, so that correct replicas
// see both votes. As a backup replica, it behaves correctly.
//
// In the crash fault model both sides commit. There, the second block omits a single write, so that the fork shows
// in the stored values.
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::Propose;
using consensus::ReplicaIndex;
using consensus::View;
using consensus::Vote;

constexpr std::uint64_t both_votes_one_in = 4;

class Equivocate final : public FaultModel {
 public:
    explicit Equivocate(const FaultContext& context)
        : context_(context),
          twins_(context_, [this](consensus::Header& header, std::vector<consensus::Envelope>& envelopes) {
              is_crash_model(context_) ? change_writes(context_, context_.signer, header, envelopes)
                                       : retell(header, envelopes);
          }) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;

 private:
    [[nodiscard]] bool is_victim(View view, ReplicaIndex replica) const;
    [[nodiscard]] std::vector<PeerSend> votes_for(ReplicaIndex to, const Vote& vote);

    FaultContext context_;
    Twins twins_;
    std::uint64_t draws_ = 0;
};

// Returns true if `replica` receives the second block. Each view has at least one such victim and spares at least one
// peer; the others are chosen randomly.
bool Equivocate::is_victim(View view, ReplicaIndex replica) const {
    const std::uint64_t n = context_.membership.replicas.size();
    const std::uint64_t draw = mix(context_.seed ^ mix(view.value));
    const std::uint64_t offset = 1 + draw % (n - 1);
    const ReplicaIndex first(static_cast<std::uint16_t>((context_.self.value + offset) % n));
    const ReplicaIndex spared(static_cast<std::uint16_t>((context_.self.value + 1 + offset % (n - 1)) % n));
    if (replica == first) {
        return true;
    }
    return replica != spared && (mix(draw ^ replica.value) & 1U) != 0;
}

std::vector<PeerSend> Equivocate::to_peer(PeerSend send) {
    if (auto* propose = std::get_if<Propose>(&send.message);
        propose != nullptr && leads(context_, propose->block->header.view)) {
        // Create the twin even if this receiver is not a victim, so that later twins find their parent.
        const consensus::BlockPtr twin = twins_.of(propose->block, context_.signer);
        if (twin && is_victim(propose->block->header.view, send.to)) {
            propose->block = twin;
        }
    } else if (const auto* vote = std::get_if<Vote>(&send.message); vote != nullptr && leads(context_, vote->view)) {
        return votes_for(send.to, *vote);
    }
    return one(std::move(send));
}

std::vector<PeerSend> Equivocate::votes_for(ReplicaIndex to, const Vote& vote) {
    const Vote twin = twins_.retold(vote);
    if (twin == vote) {  // a vote for the view's base, which has no twin
        return {PeerSend{to, vote}};
    }
    const bool victim = is_victim(vote.view, to);
    std::vector<PeerSend> out;
    if (mix(context_.seed + ++draws_) % both_votes_one_in == 0) {
        out.push_back(PeerSend{to, victim ? vote : twin});
    }
    out.push_back(PeerSend{to, victim ? twin : vote});
    return out;
}

}  // namespace

const BehaviourKind traitors::equivocate{
    {"equivocate", "", "as primary, proposes different blocks to different replicas", "equivocates as primary"},
    make<Equivocate>,
    nullptr,
    {"a write", true}};

}  // namespace loyal::faults
