// Voter owns this replica's voting state: its view, its last accepted block, and its highest prepared block. It creates
// the replica's votes and counts those of its peers (protocol.md N4 to N6; V2 and V5; rule 8a). Safety depends on this
// class, because no other code changes the voting state. The Dispatcher, which coordinates the components of the
// consensus core, reports new views and accepted blocks to it. The Dispatcher also writes the voting state to the log
// and sends the votes.
//
// Voting follows PBFT (OSDI'99 §4.2), with two differences. First, a single vote message names both a block to prepare
// and a block to commit. Second, a vote for a block also counts for all of that block's ancestors. The steps are:
//
// 1. The replica accepts a proposed block b (protocol rule N3). The last accepted block is called the prepare head.
//    Once b is durable, the replica votes to prepare it.
// 2. When a quorum has voted to prepare b, the replica records b as its lock (protocol rule N5). Once that record is
//    durable, it votes to commit b.
// 3. When a quorum has voted to commit b, or all replicas have voted to prepare it, b is committed (protocol rule N6).
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "consensus/core/chain.h"
#include "consensus/core/vote_set.h"
#include "consensus/core/voting_start.h"

namespace loyal::consensus {

class Voter {
 public:
    Voter(const Setup& setup, const Journal& journal, const Chain& chain, VotingStart start);

    // ---- Current state
    // Returns the voting state as this replica has decided it in memory. The latest changes may not be durable yet.
    [[nodiscard]] const VotingState& decided() const { return vs_; }
    [[nodiscard]] View entered() const { return vs_.entered; }
    [[nodiscard]] View promised() const { return vs_.promised; }
    [[nodiscard]] bool in_view() const { return vs_.entered == vs_.promised; }
    [[nodiscard]] ReplicaIndex primary() const { return setup_.primary_of(vs_.entered); }
    // Returns the last block that this replica accepted (its "prepare head").
    [[nodiscard]] const BlockRef& head() const { return vs_.prep.block; }
    [[nodiscard]] bool head_in_view() const { return vs_.prep.view == vs_.entered; }
    // Returns the block from which the current view started (its base).
    [[nodiscard]] const BlockRef& base() const { return base_.block; }
    // Returns true if this replica has accepted the block that the current view starts from (its base). Until then, the
    // replica is still fetching that block or its ancestors (protocol rule V5).
    [[nodiscard]] bool base_ready() const { return base_ready_; }
    // Returns the number of new blocks that this replica has accepted in the current view.
    [[nodiscard]] std::uint64_t blocks_of_view() const;
    // Returns true if the last accepted block is marked as the final block of this view (an END block, L1).
    [[nodiscard]] bool view_ends() const;
    // Returns the height of the highest block for which this replica has a prepare certificate (a lock) from the
    // current view. If it has none, returns the height at which the view started.
    [[nodiscard]] Height locked_in_view() const;
    // Returns the height of the highest block that this replica has accepted and that a quorum has voted to prepare in
    // the current view. The votes arrived over authenticated connections, so their senders are known, but their
    // signatures may not be verified yet (protocol rule N9).
    [[nodiscard]] Height prepared() const { return prepared_; }
    // Returns true if the cluster feature version of the last accepted block allows fast commits, in which the prepare
    // votes of all replicas commit a block in one round (protocol rule N6). Always false in crash mode.
    [[nodiscard]] bool on_fast_chain() const;
    [[nodiscard]] const std::optional<Certificate>& lock_certificate() const { return lock_certificate_; }
    [[nodiscard]] bool led(View view) const { return vs_.leading >= static_cast<std::int64_t>(view.value); }
    // Returns true if this replica may have lost its record of earlier votes, and therefore must not sign any message
    // (protocol rule A2).
    [[nodiscard]] bool must_stay_silent() const { return vs_.amnesiac && setup_.rules.has("A2"); }
    // Returns true if this replica has sent a commit vote in the current view. Only a test uses this, to reproduce a
    // known protocol bug in which a replica that has voted to commit refuses to change views
    // (docs/internals/protocol/pitfalls.md, pitfall 14, second variant).
    [[nodiscard]] bool voted_to_commit() const;
    [[nodiscard]] ReadTarget read_target() const;

    // ---- Views (protocol rules V2, V5)
    void promise(View view) {
        LOYAL_ASSERT(view > vs_.promised, "V2: each promise must be for a higher view");
        vs_.promised = view;
    }
    void lead(View view) {
        LOYAL_ASSERT(setup_.leads(view) && !must_stay_silent(),
                     "only its primary may lead a view, and not as an amnesiac");
        vs_.leading = static_cast<std::int64_t>(view.value);
    }
    void enter(const NewView& message);
    // Accepts the block that the new view starts from (its base). The replica then votes for that block again, so that
    // the block can commit in the new view without a new proposal (docs/internals/protocol/pitfalls.md, pitfall 11).
    // Returns false if blocks are still missing, or if the base is not yet known to be consistent with the committed
    // chain.
    [[nodiscard]] bool accept_base();

    // ---- Accepting blocks (protocol rules N4, N10)
    void accept(const BlockPtr& block);
    // Lets a replica that fell behind vote again, by making the newest committed block its last accepted block. This
    // happens only in two cases: the committed block was proposed in the current view, or it is the block from which
    // the current view started. Returns true if the last accepted block changed.
    [[nodiscard]] bool follow_commit();

    // ---- Votes (protocol rules N5, N6). Below, `proposals` are blocks that extend this replica's chain but that it
    // has not accepted yet.
    // Stores a vote. `proven` is true if its signature has already been verified. An unverified signature is checked
    // later:
    // - Normally it is checked when the vote is needed for a certificate.
    // - If the voter has sent an invalid signature before, the vote does not count until check_exposed() has verified
    //   it. That happens as soon as the consensus core has processed its current batch of inputs.
    void take(MemberIndex voter, const Vote& vote, bool proven);
    [[nodiscard]] bool is_exposed(MemberIndex voter) const { return exposed_[voter].is_exposed; }
    void expose(MemberIndex voter) { exposed_[voter].is_exposed = true; }
    // Once a replica has sent an invalid signature (it is "exposed"), its later votes are held back until their
    // signatures are verified. This function verifies the held votes and returns the valid ones. It also adds to
    // `refused` each replica that has sent an invalid signature since the last call.
    [[nodiscard]] std::vector<std::pair<MemberIndex, Vote>> check_exposed(std::vector<ReplicaIndex>& refused);
    [[nodiscard]] const VoteSet& votes() const { return votes_; }
    // Recomputes the highest block that a quorum has voted to prepare. Returns true if that block is higher than
    // before.
    [[nodiscard]] bool learn_prepared(const std::vector<BlockPtr>& proposals);
    // Returns true if a peer has voted to commit a block for which this replica has no prepare certificate yet. This
    // replica cannot vote to commit that block until it has the certificate, and the peer may need that vote to reach a
    // quorum.
    [[nodiscard]] bool others_locked_more() const;
    // Returns true if the stored votes might form a prepare certificate that would replace this replica's lock (its
    // highest prepare certificate so far). It looks only at views and heights, not at block IDs, as a cheap test before
    // learn_lock().
    [[nodiscard]] bool may_lock_more() const;
    // If a quorum has voted to prepare a higher block than before, builds the prepare certificate and makes it this
    // replica's new lock. Returns true if the lock changed.
    [[nodiscard]] bool learn_lock(const std::vector<BlockPtr>& proposals);
    struct Committed {
        BlockRef block;
        // The block's commit certificate. Absent in crash mode. It is also absent if the votes prove the commit to this
        // replica but do not form a certificate that peers can verify, which can happen when a voter has equivocated.
        std::optional<Certificate> certificate;
    };
    // Returns the views for which it is worth calling learn_commit(). A view is included if some replica voted in it to
    // commit a block that does not have a commit certificate yet.
    [[nodiscard]] std::vector<View> views_to_commit_in() const;
    // Returns the highest block that a quorum has voted to commit in `view`. Returns nullopt if there is none, or if
    // that block already has a commit certificate. `proposals` are the held blocks that extend the head, in order.
    [[nodiscard]] std::optional<Committed> learn_commit(View view, const std::vector<BlockPtr>& proposals);
    // Returns true if all n replicas have voted to prepare `block` in the current view.
    [[nodiscard]] bool everybody_prepared(const BlockRef& block) const;
    // Returns the highest uncommitted block that can be committed in one round because all replicas have voted to
    // prepare it (a fast commit). Returns nullopt if there is none.
    [[nodiscard]] std::optional<BlockRef> learn_unanimous_commit() const;
    // Returns the height of the highest block that a quorum has voted to prepare in this view. It considers the blocks
    // that this replica has accepted, followed by the not yet accepted blocks in `proposals`.
    [[nodiscard]] Height certified_height(const std::vector<BlockPtr>& proposals) const;
    // Signs and returns this replica's next vote. The vote names the last accepted block (to prepare it) and the lock
    // from this view, if any (to commit it), both as they are already durable in the log. Returns nullopt if the vote
    // would repeat the previous one, or if this replica may not vote now.
    [[nodiscard]] std::optional<Vote> next_vote(std::uint64_t tick);
    // Returns the last vote if it was sent at least `interval` ticks ago and is still needed, or null.
    [[nodiscard]] const Vote* resend(std::uint64_t tick, std::uint64_t interval);

    // ---- Recovery after votes or blocks were lost from the disk (docs/internals/protocol/recovery.md)
    void become_amnesiac() { vs_.amnesiac = true; }
    void end_amnesia() { vs_.amnesiac = false; }
    // Returns the newest vote received from `voter`. The vote is sent back to that peer. If the peer has no record of
    // having cast it, the peer knows that it has lost its record of its votes (protocol rule A1).
    [[nodiscard]] std::optional<Vote> echo(MemberIndex voter) const;
    // Returns true if blocks that this replica had accepted are missing from its log (protocol rule A6). It does not
    // vote for them until they have been written to the log again.
    [[nodiscard]] bool head_damaged() const { return head_damaged_; }
    void head_written() { head_damaged_ = !chain_.is_durable(vs_.prep.block); }

    void check_invariants() const;

 private:
    [[nodiscard]] std::vector<crypto::Digest> ids_from(Height lower, const std::vector<BlockPtr>& proposals) const;
    [[nodiscard]] VoteRefs votes_on(const std::vector<crypto::Digest>& ids, Height lower, bool by_id) const;
    // Returns true if a quorum of replicas have each voted in this view to prepare some block above `height`. Their
    // votes need not be for the same block, or even for the same chain.
    [[nodiscard]] bool quorum_prepared_above(Height height) const;
    // Sorts votes by block height, highest first. Each vote names two blocks, one to prepare (Vote::prep) and one to
    // commit (Vote::com), and `head` selects which block's height to sort by. At equal heights, votes whose signatures
    // still need verification come first.
    void sort_by_head(VoteRefs& votes, BlockRef Vote::* head) const;
    // Returns the index of the replica that cast `vote`. Pass only stored votes, whose senders are known to be members.
    [[nodiscard]] MemberIndex voter_of(const Vote& vote) const { return setup_.members.find(vote.voter).value(); }
    // Returns true if the vote's signature still has to be verified. This replica's own votes and already verified
    // votes need no check.
    [[nodiscard]] bool costs_a_check(const Vote& vote) const;
    [[nodiscard]] bool holds(const Vote& vote) const;  // Returns true if the vote's signature is valid.
    [[nodiscard]] bool prove(const std::vector<Vote>& votes);
    struct NextLock {
        BlockRef block;
        Certificate certificate;
    };
    [[nodiscard]] std::optional<NextLock> next_lock(const std::vector<BlockPtr>& proposals) const;
    [[nodiscard]] std::optional<Committed> next_commit(View view, const std::vector<BlockPtr>& proposals) const;

    const Setup& setup_;
    const Journal& journal_;
    const Chain& chain_;
    VotingState vs_;
    Lock base_;
    bool base_ready_;
    std::optional<Certificate> lock_certificate_;
    VoteSet votes_;
    Height prepared_;
    struct Exposed {
        bool is_exposed = false;  // True if this replica has received a vote with an invalid signature from the voter.
        bool is_news = false;  // True if the voter sent an invalid signature that check_exposed() has not reported yet.
        std::optional<Vote> waits;  // The voter's newest vote, waiting for its signature check.
    };
    PerMember<Exposed> exposed_;
    std::optional<Vote> last_vote_;  // The last vote that this replica signed.
    std::uint64_t last_vote_sent_ = 0;
    bool head_damaged_;
};

}  // namespace loyal::consensus
