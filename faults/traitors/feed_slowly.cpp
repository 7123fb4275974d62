// The Byzantine behavior `feed-slowly`: tries to keep a lagging replica from fetching blocks from other peers. It
// sends that replica one old block at a time, more often than heartbeats, so the victim always makes a little progress.
// Each request gets one block after a delay, and further blocks are sent unsolicited. Once a replica has fallen far
// behind, the Byzantine replica stops voting, so that a quorum may depend on the victim.
#include <algorithm>
#include <deque>

#include "base/limits.h"
#include "consensus/quorum.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

using consensus::BlockPtr;
using consensus::Blocks;
using consensus::Certificate;
using consensus::Height;
using consensus::ReplicaIndex;
using consensus::Vote;

constexpr std::size_t blocks_max = 4096;         // blocks kept in memory
constexpr std::uint64_t behind_blocks = 8;       // a smaller lag may be just votes in flight
constexpr std::uint64_t hostage_blocks = 2'000;  // the lag at which this replica stops voting
constexpr std::uint64_t given_max = 24;          // blocks sent since the victim last reported its height

// Collects committed blocks and their certificates from the proposals, votes and fetch responses that pass by.
class Committed {
 public:
    explicit Committed(const FaultContext& context) : context_(context) {}

    void see(const consensus::PeerMessage& message);
    [[nodiscard]] Height top() const { return certificates_.empty() ? Height() : certificates_.rbegin()->first; }
    // Returns `count` blocks starting at height `first`, with the headers up to the next commit certificate.
    [[nodiscard]] std::optional<Blocks> from(Height first, std::uint64_t count) const;

 private:
    void add(const BlockPtr& block);
    void add(const Vote& vote);

    const FaultContext& context_;
    std::map<crypto::Digest, BlockPtr> blocks_;
    std::deque<crypto::Digest> order_;
    std::map<ReplicaIndex, Vote> latest_;
    std::map<Height, Certificate> certificates_;
};

void Committed::see(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        add(propose->block);
    } else if (const auto* vote = std::get_if<Vote>(&message)) {
        add(*vote);
    } else if (const auto* answer = std::get_if<Blocks>(&message)) {
        for (const BlockPtr& block : answer->blocks) {
            add(block);
        }
        if (answer->commit) {
            certificates_.emplace(answer->commit->target.height, *answer->commit);
        }
    }
}

void Committed::add(const BlockPtr& block) {
    if (!blocks_.emplace(block->id, block).second) {
        return;
    }
    order_.push_back(block->id);
    if (order_.size() > blocks_max) {
        certificates_.erase(certificates_.begin(),
                            certificates_.upper_bound(blocks_.at(order_.front())->header.height));
        blocks_.erase(order_.front());
        order_.pop_front();
    }
}

void Committed::add(const Vote& vote) {
    latest_.insert_or_assign(vote.voter, vote);
    const auto target = blocks_.find(vote.com.id);
    if (!vote.has_commit() || target == blocks_.end() || certificates_.contains(vote.com.height)) {
        return;
    }
    Certificate certificate{consensus::CertKind::commit, vote.view, target->second->header, {}, {}};
    for (const auto& [voter, latest] : latest_) {
        if (latest.view == vote.view && latest.com == vote.com) {
            certificate.votes.push_back(latest);
        }
    }
    if (certificate.votes.size() >= context_.membership.quorum().q) {
        certificates_.emplace(vote.com.height, std::move(certificate));
    }
}

std::optional<Blocks> Committed::from(Height first, std::uint64_t count) const {
    const auto certified = certificates_.lower_bound(first.plus(count - 1));
    if (certified == certificates_.end() || certified->first >= first.plus(limits::fetch_blocks_max)) {
        return std::nullopt;
    }
    Blocks answer;
    answer.commit = certified->second;
    crypto::Digest at = consensus::header_id(context_.membership.context, answer.commit->target);
    for (Height height = certified->first; height >= first; height = height.minus(1)) {
        const auto block = blocks_.find(at);
        if (block == blocks_.end()) {
            return std::nullopt;
        }
        answer.headers.push_back(block->second->header);
        if (height < first.plus(count)) {
            answer.blocks.push_back(block->second);
        }
        at = block->second->header.parent;
    }
    std::ranges::reverse(answer.headers);
    std::ranges::reverse(answer.blocks);
    if (is_crash_model(context_)) {
        answer.commit.reset();
    }
    return answer;
}

class FeedSlowly final : public FaultModel {
 public:
    explicit FeedSlowly(const FaultContext& context)
        : context_(context),
          committed_(context_),
          interval_ms_(std::max<std::uint64_t>(1, context.heartbeat_ms * 2 / 5)),
          interval_(interval_ms_) {}

    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override;
    [[nodiscard]] bool from_peer(ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] TraitorActions tick(std::uint64_t now_ms) override;

 private:
    struct Peer {
        Height committed;                  // committed height that the peer reported
        Height voted;                      // height of its latest commit vote
        std::uint64_t last_report_ms = 0;  // time of its last report
        [[nodiscard]] Height reached() const { return std::max(committed, voted); }
    };
    [[nodiscard]] bool is_behind(const Peer& peer, std::uint64_t by) const {
        return committed_.top() >= peer.reached().plus(by);
    }

    FaultContext context_;
    Committed committed_;
    std::uint64_t interval_ms_;
    Interval interval_;
    std::uint64_t now_ms_ = 0;
    std::map<ReplicaIndex, Peer> peers_;
    std::map<ReplicaIndex, PeerSend> owed_;  // delayed fetch responses
};

std::vector<PeerSend> FeedSlowly::to_peer(PeerSend send) {
    committed_.see(send.message);
    if (auto* answer = std::get_if<Blocks>(&send.message); answer != nullptr && !answer->headers.empty()) {
        answer->blocks.resize(std::min<std::size_t>(1, answer->blocks.size()));
        answer->prepare.reset();
        owed_.insert_or_assign(send.to, std::move(send));
        return {};
    }
    const bool has_hostage =
        std::ranges::any_of(peers_, [this](const auto& peer) { return is_behind(peer.second, hostage_blocks); });
    return has_hostage && std::holds_alternative<Vote>(send.message) ? std::vector<PeerSend>() : one(std::move(send));
}

bool FeedSlowly::from_peer(ReplicaIndex from, const consensus::PeerMessage& message) {
    committed_.see(message);
    Peer& peer = peers_[from];
    if (const auto* vote = std::get_if<Vote>(&message)) {
        peer.voted = vote->com.height;
    }
    const auto* beat = std::get_if<consensus::Heartbeat>(&message);
    const auto* fetch = std::get_if<consensus::Fetch>(&message);
    if (beat != nullptr || (fetch != nullptr && fetch->what == consensus::Fetch::What::committed)) {
        peer.committed = beat != nullptr ? beat->committed : fetch->from.minus(1);
        peer.last_report_ms = now_ms_;
    }
    return true;
}

// Each interval since a peer's last report should have given it one more block. A peer that has not reported for long
// is assumed to be disconnected, and is offered only the first missing block.
TraitorActions FeedSlowly::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    TraitorActions actions;
    if (!interval_.due(now_ms)) {
        return actions;
    }
    for (auto& [id, answer] : owed_) {
        actions.sends.push_back(std::move(answer));
    }
    for (const auto& [id, peer] : peers_) {
        if (owed_.contains(id)) {
            continue;
        }
        const std::uint64_t given = 1 + (now_ms - peer.last_report_ms) / interval_ms_;
        const auto food = is_behind(peer, behind_blocks)
                              ? committed_.from(peer.committed.next(), given > given_max ? 1 : given)
                              : std::nullopt;
        if (food) {
            actions.sends.push_back(PeerSend{id, *food});
        }
    }
    owed_.clear();
    return actions;
}

}  // namespace

const BehaviourKind traitors::feed_slowly{
    {"feed-slowly", "", "sends a lagging replica one block at a time, to keep it from fetching from other peers",
     "keeps stragglers behind"},
    make<FeedSlowly>,
    nullptr,
    {.event = "a replica that has fallen behind and fetches blocks", .needs_straggler = true}};

}  // namespace loyal::faults
