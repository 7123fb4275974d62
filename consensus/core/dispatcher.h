// Dispatcher implements the consensus state machine (Core) by coordinating the components listed below. An input is an
// event such as a message, a timer tick or a finished log write. The Dispatcher routes each input to the components.
// Inputs arrive in batches, and after each batch it runs the protocol's steps in a fixed order. Components may read
// each other but never modify each other: they return their findings, and the Dispatcher acts on them. Its methods are
// split by topic across dispatcher_*.cpp.
//
//   Setup           immutable options and quorum sizes
//   Outbox          the actions (effects) requested for the current input, such as sending a message
//   Journal         log writes, and what is durable
//   Chain           committed and executed blocks
//   Checkpoints     the state hashes that a quorum certified, and when to start a state transfer
//   Voter           the voting state, locks and votes
//   Proposals       pending envelopes and proposed blocks
//   ViewChanges     VIEW-CHANGE and NEW-VIEW messages
//   Distances       the round trips and transfer rates of the peer connections
//   Pacemaker       all timeouts
//   Turnaround      how quickly the primary proposes requests
//   LeaseTimer      how much time each block counts for leases
//   Ranking         which primaries get a trial or are skipped
//   CatchUp         fetching missing blocks
//   FetchBudget     how much each peer may fetch from this replica
//   FeatureVersions the cluster feature version that all members support
//   Unanimity       whether fast commits can be expected
//   Amnesia         recovery of a replica that has lost its record of its votes
//   Accountability  evidence against faulty replicas
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "consensus/core/accountability.h"
#include "consensus/core/amnesia.h"
#include "consensus/core/catch_up.h"
#include "consensus/core/chain.h"
#include "consensus/core/checkpoints.h"
#include "consensus/core/distances.h"
#include "consensus/core/feature_versions.h"
#include "consensus/core/fetch_budget.h"
#include "consensus/core/journal.h"
#include "consensus/core/leases/lease_timer.h"
#include "consensus/core/outbox.h"
#include "consensus/core/pacemaker.h"
#include "consensus/core/proposals.h"
#include "consensus/core/ranking.h"
#include "consensus/core/setup.h"
#include "consensus/core/turnaround.h"
#include "consensus/core/unanimity.h"
#include "consensus/core/view_changes.h"
#include "consensus/core/voter.h"

namespace loyal::consensus {

class Core::Dispatcher {
 public:
    Dispatcher(const Setup& setup, const Recovered& recovered, VotingStart start);

    // These methods implement the Core methods of the same names; see consensus/core.h.
    void start(Effects& effects);
    void step(const Input& input, Effects& effects);
    void remember(const std::vector<Evidence>& evidence) { accountability_.remember(evidence); }
    void accuse(const Evidence& evidence, Effects& effects);
    [[nodiscard]] std::optional<Echo> echo_for(ReplicaIndex peer) const;
    [[nodiscard]] CoreState state() const;
    [[nodiscard]] Status status() const;
    [[nodiscard]] std::optional<std::uint64_t> oldest_request_ms() const;
    [[nodiscard]] bool serving() const;
    void log_begins_at(Height first) { fetch_budget_.log_begins_at(first); }
    void relays_queued(std::size_t bytes);
    void host_slowdown(std::uint64_t percent) { turnaround_.host_slowdown(percent); }
    [[nodiscard]] LeaseTimer& lease_timer() { return lease_timer_; }
    [[nodiscard]] bool is_lease_time_stale() const;
    [[nodiscard]] ReadTarget read_target() const { return voter_.read_target(); }
    [[nodiscard]] bool is_executed(const BlockRef& block) const;
    void check_invariants() const;
    [[nodiscard]] const char* beyond_bounds() const;

 private:
    // ---- dispatcher.cpp: startup, dispatch and the end of a batch
    void begin();
    void dispatch(const Input& input);
    void on_received(ReplicaIndex peer, const PeerMessage& message);
    void end_batch();
    void write_batch();
    void on_persisted(PersistId id);
    void halt(const std::string& why);
    [[nodiscard]] Now now() const { return chain_.now(tick_); }
    [[nodiscard]] Instant instant() const { return {tick_, wall_ms_}; }

    // ---- dispatcher_blocks.cpp: proposing, voting, committing and executing (protocol rules N1 to N8)
    void on_submitted(const Envelope& envelope, std::optional<ReplicaIndex> relayed_by,
                      const std::optional<Principal>& principal = {});
    void on_propose(ReplicaIndex from, const Propose& message);
    void hold_proposal(const BlockPtr& block);
    [[nodiscard]] bool may_propose() const;
    [[nodiscard]] Proposals::Place next_place() const;
    [[nodiscard]] bool confirms_time(const Header& header, const Proposals::Place& place) const;
    void follow_head();
    void propose();
    [[nodiscard]] Height hold_floor() const;
    void accept_held();
    void accept(const BlockPtr& block);
    void write_block(const crypto::Digest& id);
    void on_vote(MemberIndex from, const Vote& vote);
    void take_vote(MemberIndex from, const Vote& vote, bool proven);
    void check_exposed();
    void vote();
    void learn_prepared();
    void learn_unanimous_commit();
    [[nodiscard]] bool lock_is_due() const;
    void learn_lock();
    void learn_commit();
    void certify(const BlockRef& block, const Certificate& certificate);
    void commit(const BlockRef& block, std::optional<Certificate> certificate);
    void write_commit(CommitRecord record);
    void trust_committed(ReplicaIndex from, View view, Height height);
    [[nodiscard]] Height committed_to_report() const;
    void execute_committed();
    void on_executed(const Executed& result);
    void check_executed_digest(Height height);
    void lose_state(const StateLost& loss);
    void forget_old_blocks();

    // ---- dispatcher_views.cpp: view changes and equivocation (V1 to V7, E1)
    void start_view_change(View view, ViewChangeReason why);
    void rank_turn(ViewChangeReason why);
    [[nodiscard]] std::vector<Header> headers_to_report() const;
    [[nodiscard]] std::vector<Send> copies_of(const ViewChange& message, PersistId after) const;
    void on_view_change(MemberIndex from, const ViewChange& message);
    void join_view_change();
    void try_new_view();
    [[nodiscard]] std::optional<NewView> compose_new_view(View view);
    [[nodiscard]] bool is_ahead_of_time(const BlockRef& block) const;
    void on_new_view(ReplicaIndex from, const NewView& message);
    void enter_view(const NewView& message);
    void wait_for_base(const NewView& message);
    void enter_waiting_view();
    void accept_base();
    void hand_over_lead();
    void time_out(const char* why);
    // A view change that this replica wants although the primary has not timed out.
    struct Rotation {
        ViewChangeReason why;
        std::size_t supporters;  // The number of replicas that must want it.
    };
    [[nodiscard]] std::optional<Rotation> wanted_rotation() const;
    bool rotate();
    void withdraw_complaint();
    void on_pre_vote(MemberIndex from, const PreVote& message);
    void on_pre_vote_grant(MemberIndex from, const PreVoteGrant& message);
    // Searches a message for proof that one of its signers is faulty, and reports any proof found. Call it before
    // storing any part of the message.
    template <class Message>
    void examine(const Message& message) {
        publish(accountability_.examine(message));
    }
    void examine_block(const BlockPtr& block);
    void on_equivocation(const BlockPtr& first, const BlockPtr& second);
    void publish(const Accountability::Proofs& proofs);

    // ---- dispatcher_catch_up.cpp: fetching blocks, log repair, and recovery after lost votes (protocol rules N10, A1
    // to A6)
    void on_fetch(ReplicaIndex from, const Fetch& message);
    [[nodiscard]] Blocks own_tail(const Fetch& request) const;
    [[nodiscard]] BlockPtr block_in_memory(const crypto::Digest& id) const;
    void on_blocks(ReplicaIndex from, const Blocks& message);
    void take_buffered();
    [[nodiscard]] bool take_committed();
    void take_tail(ReplicaIndex from, const Blocks& message);
    void follow_up();
    void follow_commit();
    [[nodiscard]] CatchUp::Position position() const;
    [[nodiscard]] std::vector<BlockRef> missing_bodies() const;
    [[nodiscard]] bool is_near(Height height) const;
    void on_log_damaged(const std::vector<BlockRef>& blocks);
    void store_again(const BlockPtr& block);
    void mend_head();
    void on_echo(ReplicaIndex from, const Echo& message);
    void become_amnesiac(const std::string& why);
    [[nodiscard]] std::optional<View> silent_view() const;
    [[nodiscard]] bool may_speak_in(View view) const;
    void end_amnesia_if_proven(View view);
    void on_recover(MemberIndex from, const Recover& message);
    void on_recover_ack(MemberIndex from, const RecoverAck& message);
    void answer_recover(MemberIndex to);

    // ---- dispatcher.cpp: the start of an epoch, and non-voters (protocol rules G7 to G10)
    void commit_epoch_certificate();
    void on_message_as_non_voter(ReplicaIndex from, const PeerMessage& message);
    void end_batch_as_non_voter();

    // ---- dispatcher_time.cpp: timers and heartbeats
    void on_tick();
    void relay_envelopes();
    void relay(Envelope envelope);
    [[nodiscard]] bool times_primary() const;
    void send_padded_probes();
    void check_primary();
    [[nodiscard]] Pacemaker::ViewFacts view_facts() const;
    void check_view_change_timer();
    void help_amnesiacs();
    void resend();
    void heartbeat();
    void report_idle_time();
    [[nodiscard]] Heartbeat make_heartbeat();
    void on_heartbeat(MemberIndex from, const Heartbeat& message);
    void on_transfer(const Transfer& transfer);
    void note_primary_alive(View view);

    const Setup setup_;
    Distances distances_;
    Outbox out_;
    Journal journal_;
    Chain chain_;
    Checkpoints checkpoints_;
    Voter voter_;
    Proposals proposals_;
    ViewChanges view_changes_;
    Pacemaker pacemaker_;
    Turnaround turnaround_;
    LeaseTimer lease_timer_;
    Ranking ranking_;
    CatchUp catch_up_;
    FetchBudget fetch_budget_;
    FeatureVersions feature_versions_;
    Unanimity unanimity_;
    Amnesia amnesia_;
    Accountability accountability_;
    std::uint64_t tick_ = 0;
    std::uint64_t wall_ms_ = 0;       // The last reading of the local clock, in ms. It can go back (H6).
    std::size_t exposed_checks_ = 0;  // The batches since the last tick in which check_exposed() verified a vote.
    const bool restarted_;
};

}  // namespace loyal::consensus
