// The Byzantine behavior `collude`: a group of replicas that share their keys and try to fork the chain. When the
// primary is in the group, it splits the correct replicas into two sides and proposes a different chain to each. Every
// colluder immediately sends each side prepare and commit votes for that side's chain, earlier than a correct replica
// could. The colluders exchange no messages, because each can derive the second side's block from the primary's block
// and key (see Twins in tools.h).
//
// The second side receives a block only after the first side has voted to commit the conflicting one. If both sides
// voted at the same time, they would see each other's votes and detect the equivocation (E1) before committing. Under a
// primary outside the group, the colluders do not vote, so a large enough group forces view changes until one of its
// members is primary.
//
// With f colluders the attack fails, because any two quorums share a correct replica, which votes only once. With f+1
// colluders both sides commit, and the second side misses writes or executes them in another order.
#include <algorithm>

#include "consensus/quorum.h"
#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::BlockPtr;
using consensus::Height;
using consensus::ReplicaIndex;
using consensus::View;
using consensus::Vote;

constexpr std::uint64_t patience_heartbeats = 4;
constexpr std::size_t waiting_max = 1024;  // messages; then the oldest leave early

class Collude final : public FaultModel {
 public:
    Collude(const FaultContext& context, std::set<ReplicaIndex> group)
        : context_(context),
          signer_(context_),
          group_(std::move(group)),
          twins_(context_, [this](const consensus::Header& header, std::vector<consensus::Envelope>& envelopes) {
              change_writes(context_, key_of(primary(header.view)), header, envelopes);
          }) {
        group_.insert(context.self);
        for (std::size_t i = 0; i < context.membership.replicas.size(); ++i) {
            if (const ReplicaIndex id(static_cast<std::uint16_t>(i)); !group_.contains(id)) {
                outsiders_.push_back(id);
            }
        }
    }

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] bool from_peer(ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 private:
    struct Waiting {  // a proposal to the second side, or a vote
        PeerSend send;
        View view;
        Height height;
        std::optional<std::uint64_t> due_ms;  // deadline for sending, even if the first side has not voted
    };
    [[nodiscard]] ReplicaIndex primary(View view) const {
        return consensus::primary_of(view, context_.membership.replicas.size());
    }
    [[nodiscard]] bool ours(View view) const { return group_.contains(primary(view)); }
    [[nodiscard]] bool receives_twin(View view, ReplicaIndex replica) const;
    [[nodiscard]] const crypto::Signer& key_of(ReplicaIndex replica) const {
        return replica == context_.self ? context_.signer : *context_.accomplices.at(replica);
    }
    void learn(const BlockPtr& block);
    void send_vote(ReplicaIndex to, const Vote& vote, std::vector<PeerSend>& out);
    void listen(ReplicaIndex from, const Vote& vote);
    [[nodiscard]] bool convinced(View view, Height height) const;
    void release(std::vector<PeerSend>& out);

    FaultContext context_;
    UnguardedSigner signer_;
    std::set<ReplicaIndex> group_;
    std::vector<ReplicaIndex> outsiders_;
    Twins twins_;
    std::map<ReplicaIndex, std::pair<View, Height>> committed_to_;  // highest commit vote of each outsider
    std::deque<Waiting> waiting_;
    consensus::Heartbeat last_heartbeat_;
    std::uint64_t now_ms_ = 0;
};

// Returns true if `replica` is on the second side. That side is the smaller half of the correct replicas and rotates
// with the view; all colluders compute the same split.
bool Collude::receives_twin(View view, ReplicaIndex replica) const {
    const auto found = std::ranges::find(outsiders_, replica);
    if (found == outsiders_.end()) {
        return false;
    }
    const auto rank = static_cast<std::uint64_t>(found - outsiders_.begin());
    return (rank + view.value) % outsiders_.size() >= (outsiders_.size() + 1) / 2;
}

void Collude::learn(const BlockPtr& block) {
    if (ours(block->header.view) && !twins_.is_twin(block->id)) {
        (void)twins_.of(block, key_of(primary(block->header.view)));
    }
}

// Returns true if every replica on the first side has sent its commit vote.
bool Collude::convinced(View view, Height height) const {
    return std::ranges::all_of(outsiders_, [&](ReplicaIndex outsider) {
        const auto peer_commit = committed_to_.find(outsider);
        return receives_twin(view, outsider) ||
               (peer_commit != committed_to_.end() && peer_commit->second >= std::pair(view, height));
    });
}

void Collude::release(std::vector<PeerSend>& out) {
    while (!waiting_.empty()) {
        const Waiting& first = waiting_.front();
        const bool late = first.due_ms && *first.due_ms <= now_ms_;
        if (!late && waiting_.size() <= waiting_max && !convinced(first.view, first.height)) {
            return;
        }
        out.push_back(std::move(waiting_.front().send));
        waiting_.pop_front();
    }
}

TraitorActions Collude::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    TraitorActions actions;
    release(actions.sends);
    for (Waiting& each : waiting_) {
        each.due_ms = each.due_ms.value_or(now_ms + patience_heartbeats * context_.heartbeat_ms);
    }
    return actions;
}

std::vector<PeerSend> Collude::to_peer(PeerSend send) {
    std::vector<PeerSend> out;
    release(out);
    if (auto* propose = std::get_if<consensus::Propose>(&send.message)) {
        const View view = propose->block->header.view;
        learn(propose->block);
        if (const BlockPtr twin = twins_.find(propose->block->id); twin && receives_twin(view, send.to)) {
            propose->block = twin;
            // Without this, an idle replica fetches the first side's block as soon as it sees a vote for it (N10).
            out.push_back({send.to, announcement(last_heartbeat_, *twin)});
            waiting_.push_back({std::move(send), view, twin->header.height, std::nullopt});
            return out;
        }
    } else if (const auto* beat = std::get_if<consensus::Heartbeat>(&send.message)) {
        last_heartbeat_ = *beat;
    } else if (const auto* vote = std::get_if<Vote>(&send.message)) {
        send_vote(send.to, *vote, out);
        return out;
    } else if (auto* answer = std::get_if<consensus::Blocks>(&send.message)) {
        const bool other = std::ranges::any_of(
            answer->blocks, [&](const BlockPtr& block) { return receives_twin(block->header.view, send.to); });
        if (other) {
            *answer = twins_.retold(std::move(*answer));
        }
    }
    out.push_back(std::move(send));
    return out;
}

void Collude::send_vote(ReplicaIndex to, const Vote& vote, std::vector<PeerSend>& out) {
    if (!ours(vote.view)) {
        return;
    }
    if (!twins_.find(vote.prep.id)) {  // The view's base and empty blocks before the fork have no twin.
        out.push_back(PeerSend{to, vote});
        return;
    }
    Vote eager = vote;
    eager.com = vote.prep;
    eager = signer_.sign(eager);
    if (receives_twin(vote.view, to)) {
        // Queue the vote behind its block: a receiver keeps only the latest vote and cannot use one for an unknown
        // block.
        waiting_.push_back({PeerSend{to, twins_.retold(eager)}, vote.view, vote.prep.height, std::nullopt});
    } else {
        out.push_back(PeerSend{to, eager});
    }
}

void Collude::listen(ReplicaIndex from, const Vote& vote) {
    if (vote.has_commit()) {
        auto& peer_commit = committed_to_[from];
        peer_commit = std::max(peer_commit, {vote.view, vote.com.height});
    }
}

// The replica's own core follows the first chain. Hide the second chain from it, or it would produce evidence against
// the colluding primary.
bool Collude::from_peer(ReplicaIndex from, const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        learn(propose->block);
    } else if (const auto* vote = std::get_if<Vote>(&message)) {
        listen(from, *vote);
        return !twins_.is_twin(vote->prep.id);
    } else if (const auto* answer = std::get_if<consensus::Blocks>(&message)) {
        const auto& blocks = answer->blocks;
        if (answer->headers.empty() &&
            std::ranges::any_of(blocks, [this](const BlockPtr& block) { return twins_.is_twin(block->id); })) {
            return false;
        }
        std::ranges::for_each(blocks, [this](const BlockPtr& block) { learn(block); });
    }
    return true;
}

Result<std::unique_ptr<FaultModel>> make_collude(const FaultContext& context, const std::string& argument) {
    auto group = TRY(ids_of(context, argument, /*allows_self=*/true));
    group.erase(context.self);
    for (const ReplicaIndex id : group) {
        const auto key = context.accomplices.find(id);
        if (key == context.accomplices.end() || !key->second) {
            return fail(Errc::invalid_argument,
                        "the key of replica " + std::to_string(id.value) +
                            " is not available; colluding replicas need each other's private keys");
        }
    }
    return std::make_unique<Collude>(context, std::move(group));
}

}  // namespace

const BehaviourKind traitors::collude{
    {"collude", "IDS", "shares keys with these replicas and tries to fork the chain with them",
     "colludes with another traitor", "", Special::needs_keys},
    make_collude,
    check_ids,
    {"a write"}};

}  // namespace loyal::faults
