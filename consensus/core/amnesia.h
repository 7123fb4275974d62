// Amnesia implements the recovery of an amnesiac, a replica that may have lost its record of the votes it sent. It
// determines when that replica can safely vote again, and how the other replicas help it (protocol.md A1 to A5). The
// design combines Viewstamped Replication's recovery (Liskov and Cowling, 2012, §4.3) with the view estimation of
// PBFT's proactive recovery (TOCS'02).
//
// 1. The replica detects the loss: its stored voting state is gone, or a peer shows it one of its own votes of which it
//    has no record. It durably marks itself amnesiac and stops signing.
// 2. It broadcasts a RECOVER request. Each peer responds with a RECOVER-ACK, which proves a view that the cluster has
//    reached. The proof is that view's NEW-VIEW message, or VIEW-CHANGE messages from f+1 replicas.
// 3. It waits for enough responses that every possible quorum has a correct member among the responders. If M is the
//    highest view that these responses prove, its lost votes were cast in view M+2 or earlier.
// 4. The other replicas change views on purpose, to get past view M+2. The amnesiac follows without voting, until it
//    sees a quorum prepare a block in a view later than M+2.
// 5. At the next view change after that, it clears the amnesiac flag in the log write that records the new view, and it
//    votes again.
//
// Only the amnesiac flag is durable (in VotingState), so a restart begins again at step 2. The consensus core polls
// this class on each timer tick, and passes it the RECOVER and RECOVER-ACK messages.
#pragma once

#include <optional>
#include <vector>

#include "consensus/core/setup.h"

namespace loyal::consensus {

class Amnesia {
 public:
    explicit Amnesia(const Setup& setup) : setup_(setup), proven_(setup.members), requests_(setup.members) {}

    // Checks a message that this replica once signed and that a peer has sent back to it. `decided` is the replica's
    // own record of its views and votes (its voting state). Returns true if the message is newer than that record,
    // which means that the replica has lost part of the record. This cannot happen with an intact disk, because the
    // voting state is always written before a message is sent.
    [[nodiscard]] static bool forgot(const VotingState& decided, const Vote& vote);
    [[nodiscard]] static bool forgot(const VotingState& decided, const ViewChange& change);

    // ---- Recovery of this replica after it has lost its record of its votes (protocol rules A3, A5)
    // Resets the recovery progress. Called when the replica becomes amnesiac and when it has recovered.
    void restart();
    // Returns the RECOVER request to broadcast. With it, a replica that has lost its votes requests proof from each
    // peer of the view that the cluster has reached. Returns nullopt if the previous request was sent too recently.
    [[nodiscard]] std::optional<Recover> next_request(std::uint64_t tick, std::uint64_t wall_ms);
    // Records a peer's response (RECOVER-ACK) to this replica's RECOVER request. The response proves that the cluster
    // has reached a certain view. If this is the last response needed, returns the highest view in which this replica
    // may have cast votes that it has lost. Otherwise returns nullopt.
    [[nodiscard]] std::optional<View> answered(MemberIndex from, const RecoverAck& message);
    // A replica that has lost its record of its votes must not vote until it holds a prepare certificate from a view
    // later than any in which it may have voted (protocol rule A5). Returns the view of that certificate; the replica
    // may vote again from the next view on. Returns nullopt if it has no such certificate yet.
    [[nodiscard]] std::optional<View> silent_view(const VotingState& decided) const;

    // ---- Helping peers that have lost their record of their votes (protocol rules A3, A4)
    void request_received(MemberIndex from, const Recover& message, std::uint64_t tick);
    // A peer that has lost its votes sends a RECOVER request with a nonce, which the response must repeat. Returns that
    // nonce if peer `from` is waiting for a response. Returns nullopt if it is not, or if it was sent a response less
    // than a second ago. Call answer_sent() after responding.
    [[nodiscard]] std::optional<std::uint64_t> pending_nonce(MemberIndex from, std::uint64_t tick) const;
    void answer_sent(MemberIndex to, std::uint64_t tick);
    [[nodiscard]] bool somebody_recovers(std::uint64_t tick) const;
    [[nodiscard]] bool is_recovering(MemberIndex peer, std::uint64_t tick) const {
        return recovers(requests_[peer], tick);
    }
    // `may_cut` is true if the current view has lasted long enough to be ended for a recovering backup replica.
    [[nodiscard]] bool wants_next_view(MemberIndex primary, bool may_cut, std::uint64_t tick) const;

 private:
    struct PeerRequest {
        std::uint64_t nonce = 0;
        std::optional<std::uint64_t> received_tick;  // Tick at which the peer's last RECOVER request arrived.
        // Tick at which this replica last responded to the peer with RECOVER-ACK.
        std::optional<std::uint64_t> answered_tick;
        // True if this replica has not responded to the peer's RECOVER request yet. The response must prove which view
        // the cluster has reached, so it waits until this replica has the NEW-VIEW or VIEW-CHANGE messages that show
        // this.
        bool open = false;
    };
    [[nodiscard]] View forgotten_up_to(View highest) const;
    [[nodiscard]] bool recovers(const PeerRequest& request, std::uint64_t tick) const;

    const Setup& setup_;
    std::uint64_t nonce_ = 0;         // Nonce of this replica's RECOVER; 0 until the first one is sent.
    std::uint64_t request_tick_ = 0;  // Tick at which this replica last sent RECOVER.
    // For each peer, the view named in its first response (RECOVER-ACK) to this replica's RECOVER request. The response
    // contains NEW-VIEW or VIEW-CHANGE messages which prove that the cluster has reached that view.
    PerMember<std::optional<View>> proven_;
    // The highest view named in the peers' responses to this replica's RECOVER request, each of which proves with
    // NEW-VIEW or VIEW-CHANGE messages that the cluster has reached the view that it names. Nullopt until enough peers
    // have responded.
    std::optional<View> highest_;
    PerMember<PeerRequest> requests_;  // The latest RECOVER request from each peer.
};

}  // namespace loyal::consensus
