// QuorumFirst lets a large proposal reach a quorum sooner (protocol rule W2). The copies for all peers share one
// uplink, so normally none is complete until all are. During a *hold*, the *spare* peers, which a quorum does not need,
// get their copies at a fraction of the others' rate. They still see the proposal arriving, so they neither fetch the
// block (N10) nor suspect the primary (T1).
//
// A hold affects only speed. The class is single-threaded and reads no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "base/connection_estimate.h"
#include "base/limits.h"
#include "consensus/types.h"
#include "wire/fragments.h"

namespace loyal::replica {

// The messages that wait to be sent on the connections to the peers.
class ProposalQueues {
 public:
    virtual ~ProposalQueues() = default;
    // Returns the bytes of one send class that are queued for the peer, or 0 if it is not connected.
    [[nodiscard]] virtual std::size_t backlog(consensus::ReplicaIndex /*to*/, wire::SendClass /*send_class*/) {
        return 0;
    }
    // Lets only `bytes` more of proposals leave, rounded up to a fragment. Nullopt removes the limit.
    virtual void limit_proposals(consensus::ReplicaIndex /*to*/, std::optional<std::size_t> /*bytes*/) {}
};

class QuorumFirst {
 public:
    static constexpr std::size_t large_bytes = 256U << 10U;
    static constexpr std::uint64_t hold_ms_max = 1'000;
    static constexpr std::uint64_t pause_ms = 30'000;  // The time without holds after one that did not help.

    struct Options {
        consensus::ReplicaIndex self;
        std::size_t replicas = 0, quorum = 0;
        // The time within which a proposal must arrive (H2). A hold is no longer, because later proposals wait too.
        std::uint64_t message_delay_ms = hold_ms_max;
        std::uint64_t tenure_ms = 0, tenure_blocks = 0;  // The length of a primary's turn (L1); 0 means unlimited.
        std::uint64_t window = limits::window_default;
    };
    // `queues` must outlive this object.
    QuorumFirst(const Options& options, ProposalQueues& queues);

    // These two functions ignore a replica that is not another member.
    void round_trip(consensus::ReplicaIndex peer, std::uint64_t elapsed_us);
    void voted(consensus::ReplicaIndex peer, const consensus::BlockRef& block);
    // Call it before a proposal whose body has `bytes` is queued for all peers.
    void proposes(consensus::View view, const consensus::BlockRef& block, std::size_t bytes);
    void tick(std::uint64_t now_ms);

    [[nodiscard]] bool is_holding() const { return hold_.has_value(); }

 private:
    struct Peer {
        consensus::ReplicaIndex id;
        ConnectionEstimate connection = {};
        consensus::Height voted = {};   // The highest block of this view that the peer has voted for.
        std::uint64_t vote_number = 0;  // Gives the order in which those votes arrived.
        bool is_spare = false;          // In the latest hold.
    };
    struct Hold {
        std::uint64_t began_ms = 0;
        std::size_t bytes = 0;         // The size of the large proposal.
        std::size_t queued_bytes = 0;  // The same plus the proposals behind it.
    };
    [[nodiscard]] Peer* find(consensus::ReplicaIndex id);
    [[nodiscard]] bool turn_may_end(std::size_t bytes) const;
    [[nodiscard]] bool would_fall_behind(std::size_t bytes) const;
    [[nodiscard]] bool choose_spare_peers();
    [[nodiscard]] std::size_t sent_bytes(const Peer& peer);
    void pace();
    void release();

    const Options options_;
    ProposalQueues& queues_;
    std::vector<Peer> peers_;
    consensus::View view_;
    std::deque<consensus::BlockRef> proposed_;  // The latest proposals of `view_`.
    std::deque<std::uint64_t> proposed_ms_;     // The times of the last 2 * window proposals.
    std::uint64_t turn_began_ms_ = 0, turn_blocks_ = 0;
    std::optional<Hold> hold_;
    std::optional<consensus::Height> held_;  // The block of the latest hold, until a spare peer has voted for it.
    std::uint64_t now_ms_ = 0, paused_until_ms_ = 0, votes_ = 0;
};

}  // namespace loyal::replica
