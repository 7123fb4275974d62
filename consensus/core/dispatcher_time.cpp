// The work done on each tick: checking the timeouts (docs/internals/protocol/timers.md, pacemaker.h), resending
// messages that may have been lost, relaying client envelopes to the primary, and exchanging heartbeats.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "consensus/core/dispatcher.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t trial_ms = 5'000;  // A primary that works for this long has passed its trial (L3).

}  // namespace

void Core::Dispatcher::on_tick() {
    ++tick_;
    exposed_checks_ = 0;
    distances_.expire(tick_);
    pacemaker_.watch_disk(tick_);
    turnaround_.syncing(pacemaker_.pending_sync_ms(tick_));
    if (chain_.halted()) {
        return;
    }
    if (!setup_.is_non_voter()) {
        relay_envelopes();
        check_primary();
        const bool for_timeout = pacemaker_.take_needs_rates(), for_sample = turnaround_.take_needs_rates();
        if (for_timeout || for_sample || proposals_.pool().waits_for_send_queue()) {
            send_padded_probes();
        }
        check_view_change_timer();
        help_amnesiacs();
        resend();
        heartbeat();
    }
    for (FetchRequest& request : catch_up_.due_requests(position())) {
        out_.send(request.to, std::move(request.what));
    }
    checkpoints_.remind(tick_);
    // Commit certificates normally wait for the next log write. Force one when the cluster is idle,
    // because peers need the certificates to catch up.
    journal_.stop_waiting(pacemaker_.is_idle(tick_));
    pacemaker_.decay_backoff(voter_.entered(), tick_);
}

// The primary decides how fast it reads, so it must not be able to hold up the relays for longer than a slow connection
// would. The expected rate says nothing about this replica's own uplink, which may be the slowest supported one.
void Core::Dispatcher::relays_queued(std::size_t bytes) {
    const std::uint64_t bytes_per_ms =
        std::min(distances_.expected_bytes_per_ms(voter_.primary()), ConnectionEstimate::uplink_bytes_per_ms_min);
    proposals_.relays_queued(bytes, bytes_per_ms * setup_.options.tick_ms);
}

// A backup replica relays a client's envelope to the primary if it is not proposed within order_latency_ms (C2). Only
// then do the progress and fairness timeouts (T1, T5) start for that envelope (pitfall 23).
void Core::Dispatcher::relay_envelopes() {
    if (!voter_.in_view() || setup_.leads(voter_.entered()) || proposals_.pool().size() == 0) {
        return;
    }
    const std::uint64_t patience = pacemaker_.relay_ticks(tick_);
    const std::uint64_t again = pacemaker_.relay_again_ticks(voter_.entered(), proposals_.pool().left_out_bytes());
    EnvelopePool::Due due = proposals_.to_relay(tick_, patience, again, pacemaker_.relay_bytes_per_ms(tick_));
    for (Envelope& envelope : due.relay) {
        relay(std::move(envelope));
    }
    for (Envelope& envelope : due.readmit) {
        if (serving()) {
            out_.emit(Readmit{std::move(envelope)});
        } else {
            proposals_.readmitted({envelope.digest, false}, tick_);  // Admission would reject it too.
        }
    }
}

void Core::Dispatcher::relay(Envelope envelope) {
    LOYAL_ASSERT(voter_.in_view() && !setup_.leads(voter_.entered()),
                 "only a backup replica that is in a view relays envelopes");
    if (times_primary()) {
        turnaround_.relayed(envelope, proposals_.pool(), instant());
    }
    out_.send(voter_.primary(), Relay{std::move(envelope)});
}

// Returns true if this replica measures the primary's turnaround time (T7).
bool Core::Dispatcher::times_primary() const {
    return setup_.options.adaptive && !setup_.crash_mode && voter_.in_view() && !setup_.leads(voter_.entered()) &&
           !setup_.is_non_voter() && setup_.rules.has("T7");
}

// A backup replica that receives data slowly cannot tell whether the primary or the network is to blame. It therefore
// sends a padded probe to the other backup replicas. They respond by doing the same, so each of them learns the rates
// of its other connections (W1).
void Core::Dispatcher::send_padded_probes() {
    for (const MemberIndex member : setup_.members) {
        if (!setup_.leads(voter_.entered()) && !setup_.is_self(member) && member != voter_.primary() &&
            distances_.take_probe_turn(member, tick_)) {
            out_.send(member, ClockProbe{0, ClockProbe::padding_bytes_max});
        }
    }
}

// ---- Timeouts

void Core::Dispatcher::check_primary() {
    if (!voter_.in_view()) {
        lease_timer_.tick(true, proposals_.pool().size() > 0);
        return;
    }
    // Covers the case in which the END block was committed before this replica entered the view.
    if (voter_.view_ends() && chain_.committed() == voter_.head()) {
        start_view_change(voter_.entered().next(), ViewChangeReason::tenure_ended);
        return;
    }
    const Pacemaker::ViewFacts facts = view_facts();
    lease_timer_.tick(facts.has_work, proposals_.pool().size() > 0);
    if (facts.executing || facts.catches_up) {
        turnaround_.busy();
    }
    if (const char* why = pacemaker_.why_leave(facts, tick_)) {
        time_out(why);
    } else if (lease_timer_.is_time_withheld() && !setup_.crash_mode) {
        time_out("the primary withholds lease time");
    } else if (!rotate()) {
        withdraw_complaint();
        const std::uint64_t turn_ms = setup_.options.tenure_ms;
        if (pacemaker_.tenure_ms(tick_) >= (turn_ms == 0 ? trial_ms : std::min(trial_ms, turn_ms * 3 / 4))) {
            ranking_.proved(voter_.primary());
        }
    }
}

// The progress, slowness and fairness timeouts (T1, T7, T5) are suspended while w peers, and so at least one correct
// peer, have committed more than a window beyond the local executed height. The primary is then working, and this
// replica has to catch up first.
Pacemaker::ViewFacts Core::Dispatcher::view_facts() const {
    const Height head = voter_.head().height;
    const Height executed = chain_.executed();
    const bool lags_behind =
        catch_up_.peers_beyond(executed.plus(setup_.window)) >= setup_.quorum.w && setup_.rules.has("T1-behind");
    const Proposals::Place place = next_place();
    // An idle primary must not keep the chain below the oldest version, which lacks later fixes (N2).
    const std::uint8_t oldest = place.feature_version_min;
    const bool must_upgrade = head.value > 0 && place.upgrades(oldest) && place.feature_version >= oldest;
    Pacemaker::ViewFacts facts;
    facts.view = voter_.entered();
    facts.blocks = voter_.blocks_of_view();
    facts.end_in_chain = voter_.view_ends();
    facts.has_work = head > chain_.committed().height || proposals_.holds_any() || !voter_.base_ready() ||
                     proposals_.is_due(place, wall_ms_) || (place.wait_ms && lease_timer_.is_overdue(*place.wait_ms)) ||
                     proposals_.pool().primary_has_any() || must_upgrade;
    facts.left_out_since = proposals_.pool().left_out_since();
    facts.oldest_request = proposals_.pool().oldest_tick();
    facts.catches_up =
        lags_behind || executed < setup_.genesis.height || checkpoints_.awaits_own_root(head.next(), executed);
    facts.executing =
        executed < chain_.committed().height && !checkpoints_.state_lost() && setup_.rules.has("T1-executing");
    facts.delays_requests = turnaround_.is_slow(tick_);
    facts.relayed_bytes = setup_.leads(facts.view) ? 0 : proposals_.pool().left_out_bytes();
    const BlockRef& top = voter_.base_ready() ? voter_.head() : voter_.base();
    for (const BlockTree::Node* node = chain_.tree().find(top.id);
         node != nullptr && node->header.height > chain_.committed().height;
         node = chain_.tree().find(node->header.parent)) {
        facts.block_bytes = std::max<std::uint64_t>(facts.block_bytes, node->header.body_bytes);
    }
    facts.may_retry_pre_vote = view_changes_.may_retry_pre_vote(tick_);
    return facts;
}

void Core::Dispatcher::check_view_change_timer() {
    const View promised = voter_.promised();
    const bool fetches_base = view_changes_.waiting() && view_changes_.waiting()->view == promised;
    if (voter_.in_view() || !view_changes_.quorum_wants(promised) || !may_speak_in(promised.next()) ||
        !pacemaker_.new_view_overdue(promised, fetches_base, tick_)) {
        return;
    }
    // Only complain at first. This replica may be the only one that missed the NEW-VIEW, and it could not enter that
    // view after promising the next one.
    if (!setup_.crash_mode) {
        time_out("no new view");
        return;
    }
    pacemaker_.timed_out("no new view");
    out_.emit(Trace{"timeout: no new view"});
    start_view_change(promised.next(), ViewChangeReason::no_new_view);
}

// ---- Retransmission

void Core::Dispatcher::help_amnesiacs() {
    if (voter_.must_stay_silent()) {
        if (const auto next_request = amnesia_.next_request(tick_, wall_ms_)) {
            out_.send(std::nullopt, *next_request);
        }
    }
    for (const MemberIndex member : setup_.members) {
        answer_recover(member);
    }
}

void Core::Dispatcher::resend() {
    if (voter_.must_stay_silent()) {
        return;
    }
    const std::uint64_t interval = setup_.resend_ticks() + 2 * distances_.quorum_ms() / setup_.options.tick_ms;
    // Resend the same VIEW-CHANGE byte for byte, and only once it is durable (pitfalls 2 and 14).
    const ViewChange* change = voter_.in_view() ? nullptr : view_changes_.resend(tick_, interval);
    if (change != nullptr && journal_.durable().promised == change->new_view) {
        report_idle_time();
        for (Send& copy : copies_of(*change, PersistId())) {
            out_.emit(std::move(copy));
        }
    }
    const Vote* vote = voter_.resend(tick_, interval);
    if (vote != nullptr && !setup_.crash_mode) {
        out_.send(std::nullopt, *vote);
    } else if (vote != nullptr && !setup_.leads(voter_.entered())) {
        out_.send(voter_.primary(), *vote);
    }
}

// ---- Heartbeats

void Core::Dispatcher::heartbeat() {
    const Height committed = chain_.committed().height;
    if (!pacemaker_.heartbeat_due(may_propose(), committed, tick_) && !lease_timer_.owes_report()) {
        return;
    }
    pacemaker_.heartbeat_sent(committed, tick_);
    out_.send(std::nullopt, make_heartbeat());
}

// Sends a heartbeat ahead of a VIEW-CHANGE, so that a new primary that has just restarted learns how much elapsed time
// its next block must state (H7).
void Core::Dispatcher::report_idle_time() {
    if (const auto wait_ms = chain_.wait_after(voter_.head().height); wait_ms && lease_timer_.is_stale(*wait_ms)) {
        out_.send(std::nullopt, make_heartbeat());
    }
}

Heartbeat Core::Dispatcher::make_heartbeat() {
    Heartbeat beat{voter_.entered(), voter_.promised(), committed_to_report(), voter_.head().height};
    feature_versions_.committed(chain_.tree().header(chain_.committed()));
    beat.version_report = feature_versions_.version_report(tick_).packed();
    lease_timer_.add_report(beat);
    return beat;
}

void Core::Dispatcher::on_heartbeat(MemberIndex from, const Heartbeat& message) {
    catch_up_.observe(from, message);
    lease_timer_.on_heartbeat(from, message);
    if (from == voter_.primary() && message.entered == voter_.entered() && !message.proposed.is_zero()) {
        catch_up_.receives_proposal(from, 0);
    }
    if (from == setup_.primary_of(message.entered) && !message.proposed.is_zero()) {
        view_changes_.proposed_early(message.entered, {message.prepared, message.proposed}, wall_ms_);
    }
    feature_versions_.record_heartbeat(from, message, tick_);
    const ReplicaIndex primary = voter_.primary();
    if (from != primary) {  // The primary's heartbeats are handled below, and count only for its current view.
        pacemaker_.record_heartbeat(from, tick_);
    }
    if (from == primary && message.entered == voter_.entered() && message.promised == message.entered) {
        note_primary_alive(message.entered);
        if (!message.proposed.is_zero()) {
            proposals_.expect({message.prepared, message.proposed}, hold_floor(), wall_ms_);
        }
        trust_committed(from, message.entered, message.committed);
    } else if (!setup_.rules.has("8c") && from == setup_.primary_of(message.entered)) {
        trust_committed(primary, message.entered, message.committed);
    }
}

// Treats progress on a large message as a sign of life, because heartbeats and votes wait behind the part of it
// that is already in the socket.
void Core::Dispatcher::on_transfer(const Transfer& transfer) {
    const ReplicaIndex from = transfer.from;
    if (from.value >= setup_.sources()) {
        return;
    }
    distances_.add_transfer(from, transfer.bytes, transfer.elapsed_us);
    if (transfer.is_proposal && voter_.in_view() && from == voter_.primary() && !setup_.is_non_voter()) {
        catch_up_.receives_proposal(from, transfer.bytes);
        lease_timer_.receives_proposal();
    } else {
        catch_up_.receives_response(from, transfer.bytes, transfer.is_relay);
    }
    if (voter_.in_view() && from == voter_.primary() && setup_.rules.has("T1-transfer")) {
        pacemaker_.receives(tick_, transfer.is_proposal ? transfer.bytes : 0);
    }
}

void Core::Dispatcher::note_primary_alive(View view) {
    if (view == voter_.entered()) {
        pacemaker_.note_primary_alive(voter_.primary(), tick_);
        view_changes_.cancel_pre_vote();
    }
}

}  // namespace loyal::consensus
