// ViewChanges stores and builds the messages of the view change protocol (protocol.md V1 to V7): VIEW-CHANGE, NEW-VIEW,
// timeout reports ("complaints"), and crash mode's pre-votes (Raft thesis §9.6). It follows PBFT (OSDI'99 §4.4), but a
// VIEW-CHANGE carries only the sender's highest prepare certificate (its lock), as in Jolteon (FC'22). Two other
// classes do the rest: Voter records which view the replica is in, and the Dispatcher decides when to leave that view
// and sends the messages built here.
//
// 1. A replica broadcasts VIEW-CHANGE for a higher view v, and thereby promises not to vote in lower views. It does so
//    when the primary has timed out, has equivocated or has finished its turn, or when f+1 peers have sent VIEW-CHANGE
//    for higher views.
// 2. The primary of v collects a quorum of VIEW-CHANGE messages and broadcasts NEW-VIEW, which names the block that the
//    view continues from (the base block). Every block that may have been committed is the base block or one of its
//    ancestors.
// 3. Each replica enters v, records that in its log, and votes for the base block again in view v. A vote also counts
//    for the block's ancestors, so this carries all those blocks into the new view.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "consensus/core/setup.h"
#include "consensus/view_change_safety.h"

namespace loyal::consensus {

class ViewChanges {
 public:
    ViewChanges(const Setup& setup, std::optional<NewView> new_view, std::optional<ViewChange> own)
        : setup_(setup),
          latest_(setup.members),
          own_(std::move(own)),
          new_view_(std::move(new_view)),
          pre_vote_grants_(setup.members),
          complaints_(setup.members) {}

    // ---- VIEW-CHANGE (protocol rules V1, V2, V7)
    // Builds and signs this replica's VIEW-CHANGE message from its voting state `decided`. `lock_certificate` is its
    // highest prepare certificate. `headers` holds the headers of its last accepted block and that block's ancestors.
    const ViewChange& start(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                            std::vector<Header> headers, std::uint64_t tick);
    // After a restart, returns this replica's VIEW-CHANGE from the log so that it can be resent. Returns null if no
    // view change is in progress. A VIEW-CHANGE is sent with the headers of the sender's last accepted blocks attached.
    // The log stores the message without them, so the caller supplies them in `headers`.
    const ViewChange* restart(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                              std::vector<Header> headers);
    // Returns this replica's VIEW-CHANGE if it was last sent at least `interval` ticks ago, or null.
    const ViewChange* resend(std::uint64_t tick, std::uint64_t interval);
    // Returns true if the current retransmission leaves out `peer`, which probably has the message (V7).
    [[nodiscard]] bool skips(MemberIndex peer) const;
    // Stores a peer's VIEW-CHANGE and returns true, if it is for a higher view than the peer's previous one. Otherwise
    // returns false. A VIEW-CHANGE can have the headers of the sender's last accepted blocks attached. If the peer
    // resends the stored message with more headers attached, the stored headers are updated.
    bool take(MemberIndex from, const ViewChange& message);
    // Decides whether this replica should join a view change that its peers have started. `promised` is the highest
    // view that it has moved to so far. If f+1 peers (one in crash mode) have sent VIEW-CHANGE for higher views, at
    // least one of them is correct. The result is then the highest view that this many peers have reached or passed.
    // Otherwise it is nullopt.
    [[nodiscard]] std::optional<View> view_to_join(View promised) const;
    // Returns true if a quorum has sent VIEW-CHANGE for `view` or a later view.
    [[nodiscard]] bool quorum_wants(View view) const { return count_wanting(view) >= setup_.quorum.q; }
    [[nodiscard]] const std::optional<ViewChange>& latest(MemberIndex from) const { return latest_[from]; }
    [[nodiscard]] std::uint64_t started() const { return started_; }

    // ---- Complaints (protocol rule V1). A complaint reports a timeout but promises nothing, so its sender keeps
    // voting.
    // Records that this replica has timed out and wants to change to `view`. Returns true if its timeout report (a
    // "complaint") should be broadcast now, either for the first time or as a repeat.
    bool complain(View view, std::uint64_t tick);
    // Withdraws this replica's report that the primary timed out. Returns true if there was such a report, in which
    // case the peers should be notified.
    bool withdraw() { return std::exchange(complaints_[setup_.own_index()], std::nullopt).has_value(); }
    void complained(MemberIndex from, View view, std::uint64_t tick) { complaints_[from] = {view, tick}; }
    // Returns the number of replicas, including this one, that want to change to `view` or a later view. A replica
    // counts if it has reported a timeout (a "complaint") or sent VIEW-CHANGE.
    [[nodiscard]] std::size_t complaints(View view, std::uint64_t tick) const;
    [[nodiscard]] bool complains() const { return complaints_[setup_.own_index()].has_value(); }

    // ---- NEW-VIEW (protocol rules V4, V5)
    // A NEW-VIEW contains exactly q VIEW-CHANGE messages, where q is the quorum size. If more have arrived, Choice
    // selects which ones to include:
    // - `any`: an arbitrary set of q messages.
    // - `lowest_locks`: the q messages that report the lowest locks (prepare certificates), by view and then by height.
    // Both are safe, because the messages of any quorum account for all committed blocks.
    enum class Choice : std::uint8_t { any, lowest_locks };
    // Builds and signs the NEW-VIEW for `view`. Returns nullopt if there are too few VIEW-CHANGE messages for that
    // view. Each of those messages reports its sender's highest prepare certificate (its lock). The result is also
    // nullopt if the highest of the reported locks contradict each other.
    [[nodiscard]] std::optional<NewView> compose(View view, Choice choice = Choice::any) const;
    [[nodiscard]] bool everybody_wants(View view) const { return count_wanting(view) == setup_.quorum.n; }
    void entered(const NewView& message);
    // Returns the NEW-VIEW message that started the current view, if there is one.
    [[nodiscard]] const std::optional<NewView>& new_view() const { return new_view_; }
    // Postpones a NEW-VIEW until this replica has fetched all blocks up to the one that the new view starts from (its
    // base). Used only in crash mode.
    void wait_for_base(const NewView& message);
    void stop_waiting();
    [[nodiscard]] const std::optional<NewView>& waiting() const { return waiting_; }
    // If `view` is the postponed view, records when its primary proposed or announced `block`. The block is fetched
    // later, and must not count as too old because of the wait (H2).
    void proposed_early(View view, const BlockRef& block, std::uint64_t wall_ms);
    using EarlyProposals = std::vector<std::pair<BlockRef, std::uint64_t>>;
    [[nodiscard]] EarlyProposals early_proposals(View view) const {
        return waiting_ && waiting_->view == view ? early_proposals_ : EarlyProposals();
    }

    // ---- Pre-votes, as in Raft. In crash mode a single VIEW-CHANGE makes all replicas change views, so a replica
    // first checks that a quorum considers the primary failed.
    PreVote start_pre_vote(View view, std::uint64_t tick);
    // Records a pre-vote grant. Returns true if a quorum has now granted the requested view.
    [[nodiscard]] bool granted(MemberIndex from, View view);
    void cancel_pre_vote() { pre_vote_for_.reset(); }
    [[nodiscard]] bool may_retry_pre_vote(std::uint64_t tick) const;

    // ---- Helping replicas that have lost their record of their votes (protocol rules A1, A3)
    // Returns the newest VIEW-CHANGE received from peer `from`, without its attached certificate and headers. The
    // message is sent back to that peer. If the peer has no record of having sent it, the peer knows that it has lost
    // its voting state.
    [[nodiscard]] std::optional<ViewChange> echo(MemberIndex from) const;
    // Builds the response (RECOVER-ACK) to the RECOVER request of a peer that has lost its record of its votes. Let v
    // be the highest view that this replica has moved to. The response proves that the cluster has reached view v or
    // v-1. The proof is that view's NEW-VIEW message, or VIEW-CHANGE messages from f+1 replicas (one in crash mode); an
    // epoch's first view needs no proof. Returns nullopt if this replica does not have these messages yet.
    [[nodiscard]] std::optional<RecoverAck> prove_view(std::uint64_t nonce, const VotingState& decided,
                                                       const VotingState& durable) const;

 private:
    const ViewChange& make(const VotingState& decided, const std::optional<Certificate>& lock_certificate,
                           std::vector<Header> headers);
    void take_up_votes(NewView& message, const Headers& headers) const;
    [[nodiscard]] std::size_t count_wanting(View view) const;

    const Setup& setup_;
    PerMember<std::optional<ViewChange>> latest_;
    std::optional<ViewChange> own_;
    std::uint64_t own_sent_ = 0;       // Tick at which this replica last sent its VIEW-CHANGE.
    std::uint64_t resends_ = 0;        // Retransmissions since a replica last joined the view change.
    std::optional<NewView> new_view_;  // The NEW-VIEW of the current view. An epoch's first view has none.
    std::optional<NewView> waiting_;
    EarlyProposals early_proposals_;  // At most an announcement and a proposal for each block of two windows.
    std::optional<View> pre_vote_for_;
    std::uint64_t pre_vote_sent_ = 0;  // Tick at which this replica last sent a pre-vote request.
    PerMember<bool> pre_vote_grants_;
    struct Complaint {
        View view;
        std::uint64_t tick = 0;  // Tick at which this timeout report (complaint) was last received or sent.
    };
    // The latest timeout report (complaint) of each replica, including this one.
    PerMember<std::optional<Complaint>> complaints_;
    std::uint64_t started_ = 0;
};

}  // namespace loyal::consensus
