// The Dispatcher's startup, input dispatch, end-of-batch processing, status queries and the start of an epoch.
// A non-voter is a learner or a removed member.
#include "consensus/core/dispatcher.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/overloaded.h"

namespace loyal::consensus {

Core::Dispatcher::Dispatcher(const Setup& setup, const Recovered& recovered, VotingStart start)
    : setup_(setup),
      distances_(setup_),
      journal_(out_, start.durable),
      chain_(setup_, journal_, recovered),
      checkpoints_(setup_, out_, recovered, chain_.committed_headers(), chain_.committed().height),
      voter_(setup_, journal_, chain_, start),
      proposals_(setup_, distances_, checkpoints_, voter_.head()),
      view_changes_(setup_, std::move(start.new_view), std::move(start.view_change)),
      pacemaker_(setup_, distances_),
      turnaround_(setup_, distances_),
      lease_timer_({setup_.quorum, setup_.crash_mode, setup_.options.heartbeat_ms, setup_.rules},
                   [this](const BlockRef& block) { return chain_.tree().header(block); }),
      ranking_(setup_, distances_),
      catch_up_(setup_, distances_),
      fetch_budget_(setup_, distances_, chain_.committed().height),
      feature_versions_(setup_),
      unanimity_(setup_),
      amnesia_(setup_),
      accountability_(setup_, chain_, voter_, proposals_, view_changes_),
      restarted_(!recovered.fresh && !recovered.new_in_epoch) {}

void Core::Dispatcher::start(Effects& effects) {
    out_.open(effects);
    begin();
    out_.close();
}

void Core::Dispatcher::step(const Input& input, Effects& effects) {
    out_.open(effects);
    dispatch(input);
    out_.close();
}

void Core::Dispatcher::accuse(const Evidence& evidence, Effects& effects) {
    out_.open(effects);
    examine(evidence);
    out_.close();
}

// On a first start, the primary of the first view takes the lead. After a restart, the replica resends its last
// VIEW-CHANGE or vote (D2). A restarted primary moves to the next view, because it cannot know what it proposed before
// (D3).
void Core::Dispatcher::begin() {
    pacemaker_.start(voter_.entered(), tick_);
    turnaround_.begin_turn(voter_.primary());
    if (checkpoints_.start(chain_.certified().height, now())) {
        forget_old_blocks();
    }
    execute_committed();
    if (voter_.must_stay_silent() || setup_.is_non_voter()) {
        end_batch();  // Makes the amnesiac flag durable before anything else happens (A1).
        return;
    }
    if (!restarted_) {
        if (setup_.leads(setup_.first_view)) {
            voter_.lead(setup_.first_view);
            proposals_.lead(journal_.next_id());
        }
        write_batch();
        return;
    }
    if (const ViewChange* view_change =
            view_changes_.restart(voter_.decided(), voter_.lock_certificate(), headers_to_report())) {
        for (Send& copy : copies_of(*view_change, PersistId())) {
            out_.emit(std::move(copy));
        }
    } else if (voter_.in_view() && voter_.led(voter_.entered()) && setup_.rules.has("D3")) {
        start_view_change(voter_.entered().next(), ViewChangeReason::restarted);
    } else {
        vote();
    }
    if (setup_.crash_mode) {
        follow_commit();
    }
    end_batch();
}

void Core::Dispatcher::dispatch(const Input& input) {
    std::visit(Overloaded{
                   [&](const Received& received) { on_received(received.from, *received.message); },
                   [&](const Submitted& each) { on_submitted(*each.envelope, each.relayed_by, each.principal); },
                   [&](const Readmitted& verdict) { proposals_.readmitted(verdict, tick_); },
                   [&](const Transfer& transfer) { on_transfer(transfer); },
                   [&](const RoundTrip& trip) { distances_.add_round_trip(trip.peer, trip.elapsed_us, tick_); },
                   [&](const Tick& tick) {
                       catch_up_.set_verifying(tick.is_verifying_proposal);
                       on_tick();
                   },
                   [&](const ClockReading& reading) { wall_ms_ = reading.wall_ms; },
                   [&](const Persisted& persisted) { on_persisted(persisted.id); },
                   [&](const Executed& result) { on_executed(result); },
                   [&](const CheckpointReady& ready) {
                       if (checkpoints_.computed(ready.root, now())) {
                           forget_old_blocks();
                       }
                   },
                   [&](const StateLost& lost) { lose_state(lost); },
                   [&](const LogDamaged& message) { on_log_damaged(message.blocks); },
                   [&](const EndOfBatch& end) {
                       // Gives the lease timer a clock reading taken after all inputs of the batch arrived. New blocks
                       // are timed only until end_reading().
                       lease_timer_.begin_reading(setup_.rules.has("H7-monotonic") ? end.monotonic_ms : wall_ms_);
                       end_batch();
                       follow_head();  // Times the blocks that this batch added to the accepted chain.
                       lease_timer_.end_reading();
                   },
               },
               input);
}

void Core::Dispatcher::on_received(ReplicaIndex peer, const PeerMessage& message) {
    if (setup_.is_self(peer)) {
        out_.reject(peer, "not a peer");
        return;
    }
    const auto sender = setup_.members.find(peer);
    if (!sender || setup_.is_non_voter()) {
        return on_message_as_non_voter(peer, message);
    }
    const MemberIndex from = *sender;
    std::visit(Overloaded{
                   [&](const Propose& proposal) { on_propose(from, proposal); },
                   [&](const Vote& vote) { on_vote(from, vote); },
                   [&](const ViewChange& change) { on_view_change(from, change); },
                   [&](const NewView& new_view) { on_new_view(from, new_view); },
                   [&](const Relay& relay) { on_submitted(relay.envelope, peer); },
                   [&](const Heartbeat& beat) { on_heartbeat(from, beat); },
                   [&](const Fetch& fetch) { on_fetch(from, fetch); },
                   [&](const Blocks& blocks) { on_blocks(from, blocks); },
                   [&](const PreVote& pre_vote) { on_pre_vote(from, pre_vote); },
                   [&](const PreVoteGrant& grant) { on_pre_vote_grant(from, grant); },
                   // The node (replica/node/), which drives this core, handles clock and state transfer messages
                   // itself, so the core rejects them. The exception is a probe padded with filler bytes to measure
                   // bandwidth: a backup replica responds by sending its own to the other backup replicas (W1).
                   [&](const ClockProbe& probe) {
                       probe.padding_bytes > 0 ? send_padded_probes()
                                               : out_.reject(from, "a clock probe is the node's to answer");
                   },
                   [&](const ClockAnswer&) { out_.reject(from, "a clock answer is the node's to read"); },
                   [&](const Echo& echo) { on_echo(from, echo); },
                   [&](const Recover& recover) { on_recover(from, recover); },
                   [&](const RecoverAck& ack) { on_recover_ack(from, ack); },
                   [&](const StateRequest&) { out_.reject(from, "a state request is the node's to answer"); },
                   [&](const StateChunk&) { out_.reject(from, "a state chunk is the node's to read"); },
               },
               message);
}

// Processes everything that the batch delivered in one pass, and emits a single Persist followed by the effects that
// depend on it (group commit, N8).
void Core::Dispatcher::end_batch() {
    if (chain_.halted()) {
        // A halted replica still stores evidence, which is most valuable after a safety violation.
        journal_.flush_evidence();
        return;
    }
    commit_epoch_certificate();
    take_buffered();  // Uses the fetched blocks that have become usable.
    if (setup_.is_non_voter()) {
        return end_batch_as_non_voter();
    }
    check_exposed();  // Verifies the waiting votes of replicas that have sent an invalid signature before.
    enter_waiting_view();
    accept_base();  // Accepts the block that the view starts from, once it and its ancestors are here.
    mend_head();    // Rewrites accepted blocks that the log had lost, once they have been fetched again.
    accept_held();  // Accepts the waiting proposals that now extend the head (the last accepted block).
    learn_prepared();
    learn_unanimous_commit();
    learn_lock();
    learn_commit();
    follow_commit();  // Moves a lagging head up to the committed block, so that this replica can vote again.
    hand_over_lead();
    rotate();
    try_new_view();
    accept_held();  // Again, because the steps above may have moved the head or entered a new view.
    propose();
    learn_lock();  // Again, because a deferred lock can share the log write of a block that was just proposed.
    write_batch();
    execute_committed();
    vote();
    follow_up();  // Sends the FETCH requests that need not wait for the next tick.
    LOYAL_ASSERT(!journal_.has_to_write() && journal_.written() == voter_.decided(),
                 "N8: a batch must not end with an unwritten record or voting state");
}

void Core::Dispatcher::write_batch() {
    if (const auto id = journal_.flush(voter_.decided())) {
        pacemaker_.persisting(*id, tick_);
    }
}

void Core::Dispatcher::on_persisted(PersistId id) {
    if (!journal_.persisted(id)) {
        return;
    }
    pacemaker_.persisted(id, tick_);
    vote();
    execute_committed();
}

// Halts the replica because a quorum certificate contradicts its committed chain. Either more than f replicas are
// Byzantine, or the local log is wrong. A state that merely diverged does not halt the replica; it is fetched again
// (S1).
void Core::Dispatcher::halt(const std::string& why) {
    if (chain_.halt(why)) {
        out_.emit(Trace{"halted: " + why});
    }
}

// ---- Status queries

CoreState Core::Dispatcher::state() const {
    CoreState state;
    state.entered = voter_.entered();
    state.promised = voter_.promised();
    state.prep = voter_.head();
    state.committed = chain_.committed();
    state.executed = chain_.executed();
    state.lock = voter_.decided().lock;
    state.primary = voter_.primary();
    state.is_primary = may_propose();
    state.in_view_change = !voter_.in_view();
    state.pending_envelopes = proposals_.pool().size();
    state.view_changes = view_changes_.started();
    state.blocks_committed = chain_.blocks_committed();
    state.halted = chain_.halted();
    state.halt_reason = chain_.why_halted();
    state.amnesiac = voter_.decided().amnesiac;
    state.state_lost = checkpoints_.loss().why;
    state.state_loss = checkpoints_.loss().kind;
    state.stable_checkpoint = checkpoints_.stable();
    return state;
}

Status Core::Dispatcher::status() const {
    Status status{state(), {}, 0, {}};
    pacemaker_.fill(status, voter_.entered(), tick_);
    for (const MemberIndex member : setup_.members) {
        const ReplicaIndex peer = member;
        const ConnectionEstimate& connection = distances_.of(peer);
        const std::size_t n = setup_.quorum.n;
        const View next_turn = voter_.entered().plus(1 + (peer.value + n - 1 - voter_.primary().value) % n);
        status.suspicion[peer.value].on_trial = ranking_.on_trial(peer);
        status.suspicion[peer.value].passed_over = ranking_.passes_over(next_turn);
        if (distances_.responds(peer)) {
            status.suspicion[peer.value].round_trip_ms = static_cast<double>(connection.smoothed_us()) / 1'000;
        }
        if (const auto rate = connection.bytes_per_ms()) {
            status.suspicion[peer.value].bytes_per_s = *rate * 1'000;
        }
    }
    status.feature_version = feature_versions_.status(chain_.tree().header(chain_.committed()), tick_);
    return status;
}

std::optional<std::uint64_t> Core::Dispatcher::oldest_request_ms() const {
    const auto arrived = proposals_.pool().oldest_tick();
    return arrived ? std::optional((tick_ - *arrived) * setup_.options.tick_ms) : std::nullopt;
}

bool Core::Dispatcher::serving() const {
    return checkpoints_.may_answer_from(chain_.executed()) && !voter_.must_stay_silent();
}

bool Core::Dispatcher::is_executed(const BlockRef& block) const {
    return !checkpoints_.state_lost() && chain_.is_executed(block);
}

std::optional<Echo> Core::Dispatcher::echo_for(ReplicaIndex peer) const {
    const auto member = setup_.members.find(peer);
    if (!member) {
        return std::nullopt;
    }
    Echo echo{voter_.echo(*member), view_changes_.echo(*member)};
    return echo.vote || echo.view_change ? std::optional(std::move(echo)) : std::nullopt;
}

// Checks the invariants that must hold after every step (docs/internals/protocol/pitfalls.md). They concern only local
// state, so they are asserted in every build.
void Core::Dispatcher::check_invariants() const {
    if (!setup_.rules.is_sound()) {
        return;  // A test that disables a rule is expected to break the invariants.
    }
    voter_.check_invariants();
    chain_.check_invariants(!checkpoints_.state_lost());
    checkpoints_.check_invariants(chain_.executed());
}

// Uses only cheap counters, because it is called after every step.
const char* Core::Dispatcher::beyond_bounds() const {
    const BlockTree& tree = chain_.tree();
    if (tree.top() > chain_.reach(std::max(voter_.head().height, voter_.base().height))) {
        return "a block in memory is too far above the head of the chain";
    }
    // strangers() counts the blocks whose body is in memory although this replica never accepted them.
    // One unaccepted block is normal: the second block of an equivocating primary. More are expected while the replica
    // fetches a view's base or repairs its own chain, or if it fetched a base that lost to another base of the same
    // view.
    if (tree.strangers() > 1 && voter_.in_view() && voter_.base_ready() && !voter_.head_damaged() &&
        !setup_.crash_mode && chain_.relation(voter_.base()) == Relation::yes) {
        return "too many unaccepted blocks are in memory";
    }
    return catch_up_.within_bounds() && proposals_.within_bounds()
               ? nullptr
               : "too many fetches, fetched blocks, held proposals or envelopes are pending";
}

// ---- The start of an epoch, and non-voters: learners and removed members (protocol.md G7 to G10)

// Commits the previous epoch's last blocks. This replica may hold them without having seen their commit votes; the
// epoch-change certificate proves that they are committed.
void Core::Dispatcher::commit_epoch_certificate() {
    if (setup_.epoch_certificate == nullptr || chain_.certified().height >= setup_.genesis.height) {
        return;
    }
    if (chain_.committed().height < setup_.genesis.height) {
        commit(setup_.genesis, setup_.epoch_certificate->commit);
    } else if (setup_.epoch_certificate->commit) {
        certify(setup_.genesis, *setup_.epoch_certificate->commit);
    }
}

// Handles a message whose sender or receiver is a non-voter. The verifier has already rejected the message types that
// the sender may not use.
void Core::Dispatcher::on_message_as_non_voter(ReplicaIndex from, const PeerMessage& message) {
    const bool from_member = from.value < setup_.quorum.n;
    // Blocks are fetched from members and from the replicas that the last membership change removed (sources()), never
    // from learners. A removed replica is needed only until this epoch's genesis block is committed locally.
    const bool is_needed = from_member || chain_.committed().height < setup_.genesis.height;
    const bool is_source = from.value < setup_.sources();
    if (const auto* fetch = std::get_if<Fetch>(&message); fetch != nullptr && fetch->what != Fetch::What::new_view) {
        on_fetch(from, *fetch);
    } else if (const auto* blocks = std::get_if<Blocks>(&message); blocks != nullptr && is_source && is_needed) {
        on_blocks(from, *blocks);
    } else if (const auto* beat = std::get_if<Heartbeat>(&message); beat != nullptr && is_source) {
        Heartbeat offer;
        // The height up to which the sender can supply blocks. A removed replica's claim is capped at the genesis
        // block, and counts as 0 once that replica is no longer needed.
        offer.committed =
            from_member ? beat->committed : std::min(beat->committed, is_needed ? setup_.genesis.height : Height());
        catch_up_.observe(from, offer);
    } else {
        out_.reject(from, "not a peer");
    }
}

// Ends a batch on a non-voter, which only stores and executes blocks. Its voting state is never written.
void Core::Dispatcher::end_batch_as_non_voter() {
    write_batch();
    execute_committed();
    follow_up();
}

}  // namespace loyal::consensus
