// View changes (docs/internals/protocol/view-change.md; view_changes.h has an outline), and the response to a primary
// that equivocates (E1).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/dispatcher.h"

namespace loyal::consensus {

// ---- Leaving a view (V1, V2)

// Promises `view` and sends VIEW-CHANGE. The promise, the lock and the message are durable before the message is sent.
// The lock then stays frozen until a new view is entered.
void Core::Dispatcher::start_view_change(View view, ViewChangeReason why) {
    if (view <= voter_.promised() || !may_speak_in(view)) {
        return;
    }
    if (!setup_.rules.has("V2-after-commit") && voter_.voted_to_commit()) {
        return;
    }
    // If this replica joins a view change while it wants a planned rotation itself, record the rotation as the reason.
    if (const auto rotation = wanted_rotation(); rotation && why == ViewChangeReason::joined) {
        why = rotation->why;
    }
    const bool by_plan = voter_.view_ends() || amnesia_.somebody_recovers(tick_);
    rank_turn(why);
    if (voter_.in_view()) {
        lease_timer_.left_view(voter_.view_ends());
        report_idle_time();
    }
    pacemaker_.left_view(why, voter_.entered(), voter_.promised(), by_plan);
    ranking_.promised(view, tick_ + pacemaker_.progress_ticks(view));
    end_amnesia_if_proven(view);
    LOYAL_ASSERT(!voter_.must_stay_silent(), "A2: an amnesiac must not sign a VIEW-CHANGE");
    voter_.promise(view);
    const ViewChange& message =
        view_changes_.start(voter_.decided(), voter_.lock_certificate(), headers_to_report(), tick_);
    ViewChange kept = message;
    kept.headers.clear();  // The headers are not stored; a restart rebuilds them from the logged blocks.
    journal_.write(ViewChangeRecord{std::move(kept)});
    for (Send& copy : copies_of(message, setup_.rules.has("V2") ? journal_.next_id() : PersistId())) {
        journal_.send_behind(std::move(copy));
    }
    proposals_.drop_held();
    out_.emit(Trace{"view change to " + std::to_string(view.value)});
    join_view_change();
}

// Records in the ranking how the current turn ends. Every replica that sees a working primary's turn cut short records
// that, whatever its own reason for leaving, because a Byzantine replica can hide its RECOVER from some replicas (L4).
void Core::Dispatcher::rank_turn(ViewChangeReason why) {
    if (!voter_.in_view()) {
        return;
    }
    const Options& options = setup_.options;
    const bool has_lasted = 10 * setup_.ms_of(tick_ - pacemaker_.entered_tick()) >= 9 * options.recovery_rotation_ms;
    if (has_lasted && (why == ViewChangeReason::recovering || why == ViewChangeReason::passed_over ||
                       why == ViewChangeReason::joined)) {
        ranking_.interrupted(voter_.entered(), pacemaker_.waited_ms());
    }
    ranking_.led(voter_.entered(), pacemaker_.tenure_ms(tick_));
    if (voter_.view_ends()) {
        if (options.tenure_blocks != 0 && voter_.blocks_of_view() >= options.tenure_blocks) {
            ranking_.proved(voter_.primary());
        }
        return;
    }
    const bool was_working =
        why == ViewChangeReason::recovering || setup_.ms_of(tick_ - pacemaker_.last_commit()) < options.progress_min_ms;
    if (was_working && has_lasted && !pacemaker_.had_full_turn()) {
        ranking_.cut_short(voter_.entered(), why == ViewChangeReason::recovering);
    }
    for (const MemberIndex member : setup_.members) {
        if (why == ViewChangeReason::recovering && amnesia_.is_recovering(member, tick_)) {
            ranking_.forfeit(member, voter_.entered());
        }
    }
}

// Returns the headers from the prepare head downward, which let the new primary relate this replica's last vote to the
// highest lock (V4). They are sent even if these blocks predate fast commits, because an equivocating primary may have
// given other replicas a chain with a newer feature version.
std::vector<Header> Core::Dispatcher::headers_to_report() const {
    std::vector<Header> headers;
    const bool reports = !setup_.crash_mode && (voter_.on_fast_chain() || setup_.rules.has("V2-headers"));
    BlockRef at = voter_.head();
    while (reports && headers.size() < votes_above_lock_max(setup_.window)) {
        const BlockTree::Node* node = chain_.tree().find(at.id);
        if (node == nullptr) {
            break;
        }
        headers.push_back(node->header);
        at = {at.height.minus(1), node->header.parent};
    }
    return headers;
}

// Returns the VIEW-CHANGE to send to each peer (V2).
std::vector<Send> Core::Dispatcher::copies_of(const ViewChange& message, PersistId after) const {
    const auto is_skipped = [this](MemberIndex peer) { return view_changes_.skips(peer); };
    if (std::ranges::none_of(setup_.members, is_skipped)) {
        return {Send{std::nullopt, message, after}};
    }
    std::vector<Send> copies;
    for (const MemberIndex peer : setup_.members) {
        if (!setup_.is_self(peer) && !is_skipped(peer)) {
            copies.push_back({peer, message, after});
        }
    }
    return copies;
}

void Core::Dispatcher::on_view_change(MemberIndex from, const ViewChange& message) {
    examine(message);
    if (view_changes_.take(from, message)) {
        join_view_change();
    }
}

void Core::Dispatcher::join_view_change() {
    if (const auto view = view_changes_.view_to_join(voter_.promised())) {
        start_view_change(*view, ViewChangeReason::joined);
    }
}

// A primary whose state is lost cannot compute the execution digest for a proposal, so it sends VIEW-CHANGE without
// waiting for the others to time out. That message counts toward the w that make all replicas join; in crash mode it is
// enough by itself (V1). If this replica is the primary of a view that has not started, it skips that view only once a
// quorum has requested it, as V1 requires.
void Core::Dispatcher::hand_over_lead() {
    const View view = voter_.promised();
    if (!checkpoints_.state_lost() || chain_.halted() || voter_.decided().amnesiac || !setup_.leads(view)) {
        return;
    }
    if (voter_.in_view() || view_changes_.quorum_wants(view)) {
        start_view_change(view.next(), ViewChangeReason::state_lost);
    }
}

// Handles a timeout. The cause may be this replica's own network rather than the primary, so the replica only
// broadcasts a complaint and keeps voting. It sends VIEW-CHANGE when f+1 replicas complain, because one of them is
// correct, and f+1 VIEW-CHANGE messages make all replicas join (V1). In crash mode a single VIEW-CHANGE moves all
// replicas, so a quorum must first agree that the primary has failed (pre-vote, Raft thesis §9.6).
void Core::Dispatcher::time_out(const char* why) {
    const View target = voter_.promised().next();
    if (!may_speak_in(target)) {
        return;
    }
    const bool alone_is_enough = !setup_.crash_mode && !setup_.rules.has("V1-complaint");
    const bool is_news = !view_changes_.complains();
    if (setup_.crash_mode || alone_is_enough || view_changes_.complain(target, tick_)) {
        pacemaker_.timed_out(why);
        if (is_news) {
            out_.emit(Trace{std::string("timeout: ") + why});
        }
        if (!alone_is_enough) {
            out_.send(std::nullopt, setup_.crash_mode ? view_changes_.start_pre_vote(target, tick_) : PreVote{target});
        }
    }
    if (!setup_.crash_mode && (alone_is_enough || view_changes_.complaints(target, tick_) >= setup_.quorum.w)) {
        start_view_change(target, ViewChangeReason::timed_out);
    }
}

// Skipping a view, and ending one for a recovering peer, need the support of a quorum. Byzantine replicas therefore
// cannot cause either by misleading one correct replica, and cannot make all correct primaries lose their turns. f+1
// replicas can shorten the turns that follow a recovery, because Byzantine ones will not help to end their own (L4).
std::optional<Core::Dispatcher::Rotation> Core::Dispatcher::wanted_rotation() const {
    if (ranking_.wants_to_skip(voter_.promised(), tick_)) {
        return Rotation{ViewChangeReason::passed_over, setup_.quorum.q};
    }
    if (!voter_.in_view() || voter_.must_stay_silent()) {
        return std::nullopt;
    }
    const std::uint64_t least_ms = ranking_.least_view_ms(voter_.entered());
    const bool may_cut = setup_.ms_of(tick_ - pacemaker_.entered_tick()) >= least_ms;
    if (amnesia_.wants_next_view(setup_.primary_index(voter_.entered()), may_cut, tick_)) {
        return Rotation{ViewChangeReason::recovering, setup_.crash_mode ? 0 : setup_.quorum.q};
    }
    // Without rotation, a replica that finds no support would otherwise ask forever.
    const std::uint64_t led_ms = pacemaker_.tenure_ms(tick_);
    if (ranking_.is_short(voter_.entered()) && led_ms >= least_ms &&
        led_ms < 2 * least_ms + setup_.options.progress_max_ms) {
        return Rotation{ViewChangeReason::passed_over, setup_.quorum.w};
    }
    return std::nullopt;
}

// Asks for a planned view change with a complaint, and starts it when enough replicas agree. Returns true if this
// replica wants one. A view is skipped only after a quorum has requested it, so that views still advance one at a time,
// on which the recovery of a lost disk depends (V1, A3).
bool Core::Dispatcher::rotate() {
    const auto rotation = wanted_rotation();
    const View target = voter_.promised().next();
    if (!rotation || !may_speak_in(target)) {
        return false;
    }
    if (!setup_.crash_mode && view_changes_.complain(target, tick_)) {
        out_.send(std::nullopt, PreVote{target});
    }
    if (view_changes_.complaints(target, tick_) >= rotation->supporters &&
        (voter_.in_view() || view_changes_.quorum_wants(voter_.promised()))) {
        start_view_change(target, rotation->why);
    }
    return true;
}

// Withdraws this replica's complaint, because the primary is working again or the delay had another cause.
void Core::Dispatcher::withdraw_complaint() {
    if (view_changes_.withdraw()) {
        out_.send(std::nullopt, PreVote{voter_.entered()});
    }
}

// In the Byzantine model, records the peer's complaint. In crash mode, grants the pre-vote if this replica also misses
// the primary, is already changing views, or is making no progress. The last case includes a primary whose proposals
// are not committed, perhaps because the others have left its view.
void Core::Dispatcher::on_pre_vote(MemberIndex from, const PreVote& message) {
    if (!setup_.crash_mode) {
        view_changes_.complained(from, message.new_view, tick_);
        return;
    }
    const bool stuck = pacemaker_.is_stuck(voter_.entered(), tick_);
    const bool leading = setup_.leads(voter_.entered()) && voter_.in_view();
    const bool no_primary = !leading && (!voter_.in_view() || pacemaker_.misses_primary(tick_));
    if (!voter_.must_stay_silent() && message.new_view > voter_.promised() && (stuck || no_primary)) {
        out_.send(from, PreVoteGrant{message.new_view});
    }
}

void Core::Dispatcher::on_pre_vote_grant(MemberIndex from, const PreVoteGrant& message) {
    if (message.new_view > voter_.promised() && view_changes_.granted(from, message.new_view)) {
        start_view_change(message.new_view, ViewChangeReason::timed_out);
    }
}

// ---- Entering a view (V4, V5)

// Builds the NEW-VIEW (V4). In crash mode the base can be a block that only its proposer accepted. A quorum of
// VIEW-CHANGE messages without the block proves that it was not committed. The new primary prefers such a quorum to
// fetching the block, because the proposer may have failed. No other replica has checked the block's timestamp either.
// If that timestamp is in the future, the new primary waits briefly for such a quorum.
std::optional<NewView> Core::Dispatcher::compose_new_view(View view) {
    const auto message = view_changes_.compose(view);
    if (!message || !setup_.crash_mode) {
        return message;
    }
    const auto lowest = view_changes_.compose(view, ViewChanges::Choice::lowest_locks);
    if (!lowest) {
        return message;
    }
    const auto lacks_base = [this](const NewView& each) {
        return chain_.tree().first_missing(each.base.block, chain_.committed()).has_value();
    };
    const bool avoids_fetch = lacks_base(*message) && !lacks_base(*lowest);
    if (!setup_.rules.has("V4-time") || !is_ahead_of_time((avoids_fetch ? lowest : message)->base.block)) {
        return avoids_fetch ? lowest : message;
    }
    const bool wait = is_ahead_of_time(lowest->base.block) && !view_changes_.everybody_wants(view) &&
                      pacemaker_.new_view_may_wait(tick_);
    return wait ? std::nullopt : lowest;
}

bool Core::Dispatcher::is_ahead_of_time(const BlockRef& block) const {
    const auto header = chain_.tree().header(block);
    const auto committed = chain_.tree().header(chain_.committed());
    // The committed timestamp is a lower bound for the current time, because later blocks only count up from it (H1).
    const std::uint64_t least_ms = committed ? committed->hlc.wall_ms() : 0;
    return header && header->hlc.wall_ms() > std::max(wall_ms_, least_ms) + setup_.options.precision_ms;
}

// Sends NEW-VIEW if this replica is the primary of the promised view and has a quorum. It never sends two for one view,
// even across a restart, because `leading` is durable before the message is sent (pitfall 25).
void Core::Dispatcher::try_new_view() {
    const View view = voter_.promised();
    const bool led_before = voter_.led(view) && setup_.rules.has("D3");
    if (chain_.halted() || voter_.must_stay_silent() || !setup_.leads(view) || voter_.in_view() || led_before) {
        return;
    }
    const auto message = compose_new_view(view);
    if (!message) {
        return;
    }
    if (!setup_.rules.has("V4-body") && std::ranges::any_of(message->view_changes, [&](const ViewChange& change) {
            return !chain_.tree().has_body(change.lock.block.id);
        })) {
        return;  // Test only: wait for the bodies of all reported locks (pitfall 21).
    }
    // In crash mode, fetch the base's bodies first. Receivers lock on the base, and if its only copy were then lost, no
    // later view could make progress.
    if (setup_.crash_mode && chain_.tree().first_missing(message->base.block, chain_.committed())) {
        wait_for_base(*message);
        return;
    }
    voter_.lead(view);
    proposals_.lead(journal_.next_id());
    journal_.send_behind({std::nullopt, *message, setup_.rules.has("D3") ? journal_.next_id() : PersistId()});
    enter_view(*message);
}

// Handles a NEW-VIEW. The verifier has already checked its VIEW-CHANGE messages, signatures and certificate.
void Core::Dispatcher::on_new_view(ReplicaIndex from, const NewView& message) {
    examine(message);
    if (message.view < voter_.promised() || message.view <= voter_.entered() || setup_.is_self(message.leader) ||
        chain_.halted()) {
        return;
    }
    if (!setup_.rules.has("V5-lower-base") && message.base.rank() < voter_.decided().lock.rank()) {
        return;  // Test only: refuse a base that ranks below the local lock (pitfall 14).
    }
    // A base below the committed head is acceptable, because this replica may have received the view's blocks before
    // its NEW-VIEW.
    for (const ViewChange& change : message.view_changes) {
        if (setup_.is_self(change.voter) && Amnesia::forgot(voter_.decided(), change) && !voter_.decided().amnesiac &&
            setup_.rules.has("A1-echo")) {
            become_amnesiac("a new view holds a view change from this replica that is missing from the local log");
        }
    }
    if (chain_.relation(message.base.block) == Relation::no) {
        out_.reject(from, "new view that contradicts what is committed here");
        return;
    }
    if (setup_.crash_mode && chain_.tree().first_missing(message.base.block, chain_.committed())) {
        if (const auto& waiting = view_changes_.waiting(); !waiting || waiting->view < message.view) {
            wait_for_base(message);
        }
        return;
    }
    enter_view(message);
}

void Core::Dispatcher::enter_view(const NewView& message) {
    for (const ReplicaIndex deposed : pacemaker_.entered(message, voter_.entered(), tick_)) {
        ranking_.failed(deposed, message.view);
    }
    if (const Header* base = header_of_base(setup_.context, message);
        base != nullptr && (base->flags & flag_end) != 0) {
        ranking_.ended_by_plan(base->view);
    }
    turnaround_.begin_turn(setup_.primary_of(message.view));
    end_amnesia_if_proven(message.view);
    voter_.enter(message);
    const ViewChanges::EarlyProposals early = view_changes_.early_proposals(message.view);
    view_changes_.entered(message);
    journal_.write(NewViewRecord{message});
    Headers known;
    add_headers(setup_.context, message.headers, known);
    if (message.certificate) {
        add_headers(setup_.context, {message.certificate->target}, known);
    }
    BlockRef at = message.base.block;
    for (auto header = known.find(at.id); header != known.end(); header = known.find(at.id)) {
        chain_.add_header(at.id, header->second);
        at = {at.height.minus(1), header->second.parent};
    }
    catch_up_.entered(message);
    chain_.forget_forks({message.base.block, voter_.head(), voter_.decided().lock.block});
    proposals_.entered(message.base.block, tick_, setup_.leads(message.view));
    for (const auto& [block, arrived_ms] : early) {
        proposals_.expect(block, message.base.block.height, arrived_ms);
    }
    out_.emit(ViewEntered{message.view, voter_.primary()});
    accept_base();
}

void Core::Dispatcher::wait_for_base(const NewView& message) {
    LOYAL_ASSERT(setup_.crash_mode, "only crash mode postpones a view until its base has arrived");
    if (const auto& waiting = view_changes_.waiting(); !waiting || waiting->base.block != message.base.block) {
        catch_up_.needs_base(message);
    }
    view_changes_.wait_for_base(message);
}

void Core::Dispatcher::enter_waiting_view() {
    const auto& waiting = view_changes_.waiting();
    if (!waiting || chain_.tree().first_missing(waiting->base.block, chain_.committed())) {
        return;
    }
    const NewView message = *waiting;
    if (message.view >= voter_.promised() && message.view > voter_.entered() && !setup_.is_self(message.leader)) {
        enter_view(message);
    }
    view_changes_.stop_waiting();
}

void Core::Dispatcher::accept_base() {
    if (!voter_.accept_base()) {
        return;
    }
    for (const Header& header : chain_.tree().path(chain_.committed(), voter_.base())) {
        const crypto::Digest id = header_id(setup_.context, header);
        write_block(id);
        const BlockTree::Node* node = chain_.tree().find(id);
        LOYAL_ASSERT(node != nullptr && node->block != nullptr,
                     "V5: a base must not be accepted while a body is missing");
        proposals_.accepted(*node->block);
    }
}

// ---- Evidence (E1 to E7)

void Core::Dispatcher::publish(const Accountability::Proofs& proofs) {
    for (const Evidence& proof : proofs) {
        journal_.write_lazily(EvidenceRecord{proof});
        out_.emit(Accuse{proof});
    }
}

void Core::Dispatcher::examine_block(const BlockPtr& block) {
    if (block->header.view < setup_.first_view) {
        return;
    }
    for (const BlockPtr& rival : accountability_.rivals_of(block)) {
        on_equivocation(rival, block);
    }
}

// Publishes the evidence of an equivocation. It starts a view change only if the equivocation is in this replica's
// current view; otherwise a Byzantine replica could use it to force a jump to a distant view (pitfall 28).
void Core::Dispatcher::on_equivocation(const BlockPtr& first, const BlockPtr& second) {
    LOYAL_ASSERT(first->id != second->id, "an equivocation needs two different blocks");
    if (setup_.crash_mode) {
        return;
    }
    const View view = first->header.view;
    publish(accountability_.examine(*first, *second));
    if (voter_.in_view() && (view == voter_.entered() || !setup_.rules.has("V1"))) {
        start_view_change(setup_.rules.has("V1") ? voter_.entered().next() : view.next(),
                          ViewChangeReason::equivocation);
    }
}

}  // namespace loyal::consensus
