#include "replica/node/quorum_first.h"

#include <algorithm>
#include <tuple>

#include "wire/fragments.h"

namespace loyal::replica {
namespace {

// A spare peer gets this fraction of what the fastest peer gets. That is at least a ninth of the uplink with four
// replicas, and a backup replica waits for a proposal that arrives at a twelfth (N10).
constexpr std::size_t spare_share_divisor = 4;
constexpr std::uint64_t distant_quorum_us = 4'000;  // The round trip from which B3 pipelines, too.

}  // namespace

QuorumFirst::QuorumFirst(const Options& options, ProposalQueues& queues) : options_(options), queues_(queues) {
    for (consensus::ReplicaIndex id; id.value < options.replicas; id = id.next()) {
        if (id != options.self) {
            peers_.push_back({id});
        }
    }
}

QuorumFirst::Peer* QuorumFirst::find(consensus::ReplicaIndex id) {
    const auto found = std::ranges::find(peers_, id, &Peer::id);
    return found == peers_.end() ? nullptr : &*found;
}

void QuorumFirst::round_trip(consensus::ReplicaIndex peer, std::uint64_t elapsed_us) {
    if (Peer* member = find(peer)) {
        member->connection.add_round_trip(elapsed_us);
    }
}

// Only a vote for a proposed block counts, so a Byzantine peer cannot get ahead by voting for heights in advance.
void QuorumFirst::voted(consensus::ReplicaIndex peer, const consensus::BlockRef& block) {
    Peer* voter = find(peer);
    if (voter == nullptr || block.height <= voter->voted ||
        std::find(proposed_.rbegin(), proposed_.rend(), block) == proposed_.rend()) {
        return;
    }
    voter->voted = block.height;
    voter->vote_number = ++votes_;
    if (held_ && voter->is_spare && block.height >= *held_) {
        // If the quorum needs this vote after all, the hold may have delayed it.
        if (std::ranges::any_of(peers_, [this](const Peer& each) { return !each.is_spare && each.voted < *held_; })) {
            paused_until_ms_ = now_ms_ + pause_ms;
        }
        held_.reset();
    }
}

void QuorumFirst::proposes(consensus::View view, const consensus::BlockRef& block, std::size_t bytes) {
    if (view != view_) {
        release();
        view_ = view;
        proposed_.clear();
        turn_blocks_ = 0;
        held_.reset();
        for (Peer& peer : peers_) {
            peer.voted = {};
        }
    }
    if (turn_blocks_++ == 0) {
        turn_began_ms_ = now_ms_;
    }
    proposed_.push_back(block);
    if (proposed_.size() > limits::window_max) {
        proposed_.pop_front();
    }
    proposed_ms_.push_back(now_ms_);
    if (proposed_ms_.size() > 2 * options_.window) {
        proposed_ms_.pop_front();
    }
    if (hold_) {
        hold_->queued_bytes += bytes;
    } else if (bytes >= large_bytes && now_ms_ >= paused_until_ms_ && !turn_may_end(bytes) &&
               !would_fall_behind(bytes) && choose_spare_peers()) {
        hold_ = Hold{now_ms_, bytes, bytes};
        held_ = block.height;
    }
}

// Returns true if a planned rotation may come before all copies have left. A spare peer would then discard its copy,
// which belongs to the old view, and fetch the block.
bool QuorumFirst::turn_may_end(std::size_t bytes) const {
    const std::uint64_t transfer_ms = bytes * peers_.size() / ConnectionEstimate::uplink_bytes_per_ms_min;
    return (options_.tenure_ms != 0 && now_ms_ + transfer_ms + hold_ms_max >= turn_began_ms_ + options_.tenure_ms) ||
           (options_.tenure_blocks != 0 && turn_blocks_ + limits::window_max >= options_.tenure_blocks);
}

// Returns true if, at the recent rate, a quorum would commit two windows of blocks while a spare peer completes its
// copy. That peer would then discard the proposals, and fetch the blocks.
bool QuorumFirst::would_fall_behind(std::size_t bytes) const {
    return proposed_ms_.size() == 2 * options_.window &&
           now_ms_ - proposed_ms_.front() < bytes / ConnectionEstimate::uplink_bytes_per_ms_min;
}

// The quorum consists of the peers that voted soonest, which accounts for distance, disks and failures alike. Returns
// false if there should be no hold. With a backlog, the uplink is busy with earlier blocks, and holds would add up.
bool QuorumFirst::choose_spare_peers() {
    const std::size_t needed = options_.quorum - 1;
    std::vector<Peer*> ranked;
    std::vector<std::uint64_t> round_trips_us;
    for (Peer& peer : peers_) {
        if (queues_.backlog(peer.id, wire::SendClass::proposal) > wire::fragment_bytes) {
            return false;
        }
        ranked.push_back(&peer);
        round_trips_us.push_back(peer.connection.least_us());
    }
    std::ranges::sort(ranked, [](const Peer* a, const Peer* b) {
        return std::tie(b->voted, a->vote_number, a->id) < std::tie(a->voted, b->vote_number, b->id);
    });
    if (needed == 0 || needed >= ranked.size() || ranked[needed - 1]->voted.value == 0 ||
        nth_smallest(round_trips_us, needed) < distant_quorum_us) {
        return false;
    }
    for (std::size_t rank = 0; rank < ranked.size(); ++rank) {
        ranked[rank]->is_spare = rank >= needed;
    }
    return true;
}

void QuorumFirst::tick(std::uint64_t now_ms) {
    now_ms_ = now_ms;
    if (hold_) {
        pace();
    }
}

std::size_t QuorumFirst::sent_bytes(const Peer& peer) {
    return hold_->queued_bytes - std::min(hold_->queued_bytes, queues_.backlog(peer.id, wire::SendClass::proposal));
}

// The hold follows the fastest peer of the quorum, so a slow one cannot prolong it. A lost connection has no backlog,
// and so ends the hold as a complete copy does.
void QuorumFirst::pace() {
    std::size_t fastest = 0, fastest_spare = 0;
    for (const Peer& peer : peers_) {
        const std::size_t sent = sent_bytes(peer);
        if (!peer.is_spare) {
            fastest = std::max(fastest, sent);
        } else if (sent < hold_->queued_bytes) {
            fastest_spare = std::max(fastest_spare, sent);
        }
    }
    const std::uint64_t elapsed_ms = now_ms_ - hold_->began_ms;
    if (fastest >= hold_->bytes || fastest_spare > fastest + 2 * wire::fragment_bytes ||
        elapsed_ms >= std::min(hold_ms_max, options_.message_delay_ms)) {
        return release();
    }
    // The lowest rate is the one that all timeouts allow for (W1).
    const std::size_t least = elapsed_ms * ConnectionEstimate::uplink_bytes_per_ms_min / (2 * peers_.size());
    const std::size_t allowed = std::max(fastest / spare_share_divisor, least);
    for (const Peer& peer : peers_) {
        if (peer.is_spare) {
            queues_.limit_proposals(peer.id, allowed - std::min(allowed, sent_bytes(peer)));
        }
    }
}

void QuorumFirst::release() {
    if (!hold_) {
        return;
    }
    hold_.reset();
    for (const Peer& peer : peers_) {
        if (peer.is_spare) {
            queues_.limit_proposals(peer.id, std::nullopt);
        }
    }
}

}  // namespace loyal::replica
