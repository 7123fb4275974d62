#include "consensus/core/pacemaker.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/envelope_pool.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t silence_heartbeats = 10;     // The primary is silent after this many missed heartbeats (T4).
constexpr std::uint64_t silence_heartbeats_min = 5;  // Phi accrual cannot trigger before this many are missed (T4).
// Longest wait for an envelope or a large message, in progress timeouts (T5, T1).
constexpr std::uint64_t fairness_progress = 4;
constexpr std::uint64_t order_latencies = 8;        // The progress timeout, in expected ordering latencies (T1).
constexpr std::uint64_t former_primary_ms = 1'000;  // How long clients may keep sending to the previous primary (C2).
constexpr std::uint64_t tenure_grace_percent = 10;  // Grace period for a primary that is late to end its turn (L1).
constexpr std::uint64_t backup_heartbeats = 4;  // A backup replica's heartbeat interval, in intervals of the primary.
// Blocks beyond the window that can precede an envelope, counting its own block and the relays of up to 30 backup
// replicas (T5).
constexpr std::uint64_t queued_blocks = 6;
// Two consecutive blocks that were limited by size hold more than the target size, or they would have been one block.
constexpr std::uint64_t full_block_bytes_min = limits::body_bytes_target / 2;
constexpr std::uint64_t backoff_max = 16;
constexpr std::size_t piece_bytes = 64U << 10;  // Connections report a large message at least this often (T1).
// The progress timeout is at least this many round trips. Ordering a relayed request takes up to three (T1).
constexpr std::uint64_t progress_round_trips = 6;
constexpr std::uint64_t retransmission_round_trips = 4;
// The most data that can delay one commit: a block, and the relays of one backup replica (T1).
constexpr std::uint64_t in_transit_bytes_max = limits::body_bytes_max + EnvelopePool::relayed_bytes_max;
// The progress timeout is at least this many voting times. A request may wait for the previous block, and then needs
// its own votes (T8).
constexpr std::uint64_t progress_voting_times = 3;
constexpr std::uint64_t fast_voting_ms = 100;  // The configured timeouts cover voting times up to this (T8).
// Once a primary has led for this long, its own slow votes no longer keep the backoff from decaying. Only votes that
// were slow under f+1 primaries then keep the timeouts long (T6, T8).
constexpr std::uint64_t backoff_kept_ms_max = 30'000;
// A slow disk postpones deferred log records by at most this time, because lagging peers wait for them.
constexpr std::uint64_t slow_idle_ms_max = 2'000;

std::uint64_t unless_fast(std::uint64_t voting_ms) {
    return voting_ms > fast_voting_ms ? voting_ms : 0;
}

}  // namespace

Pacemaker::Pacemaker(const Setup& setup, const Distances& distances)
    : setup_(setup),
      distances_(distances),
      deadline_ms_(setup.options.tenure_ms + grace_ms()),
      needed_ms_(setup.quorum.n),
      heartbeats_(setup.quorum.n),
      reported_(setup.quorum.n),
      block_ms_(2 * setup.options.order_latency_ms),
      voting_times_(setup.quorum.n, setup.quorum.f) {}

// ---- Timeouts

std::uint64_t Pacemaker::doubled(std::uint64_t ms) const {
    return ms << backoff_;
}

std::uint64_t Pacemaker::slow_disk_ms() const {
    return setup_.options.adaptive && setup_.rules.has("T8-disk") ? unless_fast(2 * sync_ms_.value()) : 0;
}

std::uint64_t Pacemaker::slow_votes_ms() const {
    return setup_.options.adaptive && setup_.rules.has("T8-votes") ? voting_times_.confirmed_ms() : 0;
}

// A slow local disk counts without confirmation, because other parties can slow a write down only by making it larger.
// Any other cause of delay counts only if it was observed under f+1 primaries.
std::uint64_t Pacemaker::allowance_ms() const {
    return std::max(slow_disk_ms(), slow_votes_ms());
}

std::uint64_t Pacemaker::least_progress_ms() const {
    return std::min(progress_voting_times * allowance_ms(), setup_.options.progress_max_ms);
}

// Returns the progress timeout Tp: 8 times order_latency_ms or 6 round trips, clamped to [Tmin, Tmax],
// then doubled for each backoff step and capped at Tmax again (T1, T6). It always covers slow votes (T8).
std::uint64_t Pacemaker::progress_ms(View view, std::uint64_t backoff) const {
    LOYAL_ASSERT(backoff <= backoff_max, "T6: the backoff must stay within its limit");
    const Options& options = setup_.options;
    const std::uint64_t reach_ms = options.adaptive ? distances_.reach_ms(setup_.primary_of(view)) : 0;
    const std::uint64_t needed_ms =
        std::max(order_latencies * options.order_latency_ms, progress_round_trips * reach_ms);
    const std::uint64_t first = std::clamp(needed_ms, options.progress_min_ms, options.progress_max_ms);
    const std::uint64_t grown = std::max(first << backoff, least_progress_ms());
    return setup_.rules.has("T6") ? std::min(grown, options.progress_max_ms) : grown;
}

std::uint64_t Pacemaker::progress_ticks(View view) const {
    return std::max<std::uint64_t>(1, setup_.ticks_of(progress_ms(view)));
}

std::uint64_t Pacemaker::shortest_ms() const {
    return std::max(setup_.options.progress_min_ms / 4, 2 * setup_.options.heartbeat_ms);
}

// Returns the timeout that applies until the view's first commit. A recently replaced primary gets only as much time as
// a healthy one needs (L2). That time has a lower bound and doubles with the backoff, so that a healthy primary on a
// slow network eventually succeeds.
std::uint64_t Pacemaker::first_progress_ticks(View view) const {
    const Options& options = setup_.options;
    if (!options.adaptive || !setup_.rules.has("L2") || !std::ranges::contains(suspects_, setup_.primary_of(view))) {
        return progress_ticks(view);
    }
    const std::uint64_t least_ms = shortest_ms() + 3 * distances_.reach_ms(setup_.primary_of(view));
    // Starting a view and committing in it takes four steps, each with a message delay and a log write.
    const std::uint64_t needed_ms = std::max(least_ms, 4 * std::max(block_ms_, sync_ms_.value()));
    const std::uint64_t grown_ms = std::max(doubled(needed_ms), least_progress_ms());
    return std::max<std::uint64_t>(1, setup_.ticks_of(std::min(grown_ms, progress_ms(view))));
}

std::uint64_t Pacemaker::current_progress_ticks(View view) const {
    return committed_in_view_ ? progress_ticks(view) : first_progress_ticks(view);
}

std::uint64_t Pacemaker::transfer_ticks(std::uint64_t bytes) const {
    return bytes / distances_.expected_bytes_per_ms(primary_) / setup_.options.tick_ms;
}

// Returns how long packet loss can hold up the primary's connection. On a full uplink the retransmission is often lost
// too, and TCP then waits twice as long. The primary cannot raise the round trip above that to the other replicas.
std::uint64_t Pacemaker::retransmission_ms() const {
    const std::uint64_t round_trip_ms = distances_.of(primary_).least_us() / 1'000;
    return setup_.options.adaptive ? std::min(round_trip_ms, distances_.reach_ms(primary_)) * retransmission_round_trips
                                   : 0;
}

// The allowed message delay grows by 10% with each backoff step, so that the cluster recovers from a setting that is
// too small for the network (H3; as in CometBFT's proposer-based timestamps with adaptive SynchronyParams). It never
// grows beyond what the safety margin of leases allows for.
std::uint64_t Pacemaker::message_delay_ms() const {
    std::uint64_t delay_ms = setup_.options.message_delay_ms;
    for (std::uint64_t i = 0; i < backoff_ && setup_.rules.has("H3"); ++i) {
        delay_ms += delay_ms / 10;
    }
    const std::uint64_t twice_ms = 2 * setup_.options.precision_ms;
    const std::uint64_t most_ms = limits::lease_margin_ms > twice_ms ? limits::lease_margin_ms - twice_ms : 0;
    return std::min(delay_ms, std::max(most_ms, setup_.options.message_delay_ms));
}

// Each second with commits undoes one backoff step, so that a network attack cannot leave the timeouts inflated after
// it stops (T6, pitfall 15). A step stays while the votes need it. A primary that merely delays its proposals does not
// lengthen the votes, and so cannot keep the step. One that delays the votes can, but only early in its turn.
void Pacemaker::decay_backoff(View view, std::uint64_t tick) {
    const std::uint64_t second = setup_.ticks_of(1'000);
    if (backoff_ == 0 || tick - last_backoff_decay_ < second || tick - last_commit_ >= second ||
        !setup_.rules.has("T6")) {
        return;
    }
    const std::uint64_t needed_ms =
        std::min(progress_voting_times * voting_times_.latest_ms(), setup_.options.progress_max_ms);
    const bool has_led_long =
        !setup_.crash_mode && tenure_began_ && setup_.ms_of(tick - *tenure_began_) >= backoff_kept_ms_max;
    if (progress_ms(view, backoff_ - 1) >= needed_ms || has_led_long || !setup_.rules.has("T6-keep")) {
        --backoff_;
        last_backoff_decay_ = tick;
    }
}

// ---- Leaving and entering views

void Pacemaker::start(View view, std::uint64_t tick) {
    for (HeartbeatWindow& peer : heartbeats_) {
        peer.restart(setup_.ms_of(tick), setup_.options.heartbeat_ms);
    }
    begin_tenure(setup_.primary_of(view), setup_.primary_of(view), tick);
}

// The timeouts double after every view that committed nothing, unless it ended in a planned rotation (T6). A primary
// that timed out is recorded as replaced only when the next view is entered.
void Pacemaker::left_view(ViewChangeReason why, View entered, View promised, bool by_plan) {
    LOYAL_ASSERT(entered <= promised, "I1: the promised view must not be below the entered one");
    const bool leaves_view = entered == promised;
    const bool joined_by_plan = why == ViewChangeReason::joined && by_plan;
    const bool ends_by_plan =
        why == ViewChangeReason::tenure_ended || why == ViewChangeReason::recovering || joined_by_plan;
    const bool planned = why == ViewChangeReason::passed_over || (leaves_view && ends_by_plan);
    const bool at_cap = progress_ms(promised) >= setup_.options.progress_max_ms && setup_.rules.has("T6");
    if (!planned && !committed_in_view_ && !at_cap) {
        backoff_ = std::min(backoff_ + 1, backoff_max);
        backoff_raised_ = backoff_raised_ || leaves_view;
    }
    const ReplicaIndex failed = setup_.primary_of(promised);
    const bool by_time_out =
        why == ViewChangeReason::timed_out || why == ViewChangeReason::no_new_view || why == ViewChangeReason::joined;
    const bool by_deadline = had_full_turn() && !turn_.has_failed;
    if (by_time_out && !planned && !by_deadline && !setup_.is_self(failed) &&
        left_by_time_out_.size() < setup_.quorum.n) {
        left_by_time_out_.push_back(failed);
    }
    adapt_deadline(failed, why == ViewChangeReason::tenure_ended);
    committed_in_view_ = false;
    stop_timers();
}

// A turn needed a longer deadline if it was cut off while work had waited for two thirds of the current one (L5). The
// deadline covers what f+1 primaries needed, so Byzantine ones cannot double it by themselves.
void Pacemaker::adapt_deadline(ReplicaIndex primary, bool has_ended) {
    const std::uint64_t for_work_ms = has_ended ? 0 : std::min(turn_.waited_ms, deadline_ms_) * 3 / 2;
    needed_ms_.at(primary.value) = std::max(std::min(turn_.ms, deadline_ms_), for_work_ms);
    const std::uint64_t confirmed_ms = nth_smallest(needed_ms_, setup_.quorum.n - setup_.quorum.f);
    deadline_ms_ = setup_.options.tenure_ms + grace_ms();
    while (deadline_ms_ < confirmed_ms) {
        deadline_ms_ *= 2;
    }
}

void Pacemaker::stop_timers() {
    turn_ = {};
    progress_deadline_.reset();
    stalled_since_.reset();
    new_view_awaited_.reset();
}

std::vector<ReplicaIndex> Pacemaker::entered(const NewView& message, View former, std::uint64_t tick) {
    std::vector<ReplicaIndex> deposed = remember_deposed(message, former);
    led_until_ = setup_.leads(former) ? std::optional(tick) : std::nullopt;
    entered_tick_ = last_primary_sign_ = tick;
    committed_in_view_ = false;
    stop_timers();
    begin_tenure(setup_.primary_of(former), setup_.primary_of(message.view), tick);
    return deposed;
}

// Records the primaries that were replaced after a timeout. A replica that merely joined the view change may learn only
// here, from an END block as the base, that the rotation was planned. It then undoes the backoff and does not blame
// that primary.
std::vector<ReplicaIndex> Pacemaker::remember_deposed(const NewView& message, View former) {
    std::optional<ReplicaIndex> retired;
    const Header* base = header_of_base(setup_.context, message);
    if (base != nullptr && (base->flags & flag_end) != 0) {
        retired = setup_.primary_of(base->view);
        if (backoff_raised_ && backoff_ > 0 && base->view == former) {
            --backoff_;
        }
    }
    std::erase(left_by_time_out_, retired);
    for (const ReplicaIndex primary : left_by_time_out_) {
        ++reported_.at(primary.value).deposed;
        std::erase(suspects_, primary);
        suspects_.push_front(primary);
    }
    suspects_.resize(std::min(suspects_.size(), setup_.quorum.f));
    backoff_raised_ = false;
    return std::exchange(left_by_time_out_, {});
}

void Pacemaker::begin_tenure(ReplicaIndex former, ReplicaIndex primary, std::uint64_t tick) {
    const std::uint64_t now_ms = setup_.ms_of(tick);
    if (const auto latency_ms = latencies_ms_.percentile(90)) {
        reported_.at(primary_.value).order_latency_ms = static_cast<double>(*latency_ms);
    }
    latencies_ms_.clear();
    heartbeats_.at(former.value).restart(now_ms, backup_heartbeats * setup_.options.heartbeat_ms);
    heartbeats_.at(primary.value).restart(now_ms, setup_.options.heartbeat_ms);
    tenure_began_.reset();
    primary_ = primary;
    received_bytes_ = 0;
}

// ---- Events

void Pacemaker::record_heartbeat(ReplicaIndex peer, std::uint64_t tick) {
    heartbeats_.at(peer.value).arrived(setup_.ms_of(tick));
}

void Pacemaker::note_primary_alive(ReplicaIndex primary, std::uint64_t tick) {
    last_primary_sign_ = tick;
    record_heartbeat(primary, tick);
}

// Extends the progress deadline, because the primary is alive and the awaited block may be in the arriving message. The
// extension is capped, so a Byzantine primary gains no more time by trickling a message than by omitting an envelope
// (T5).
void Pacemaker::receives(std::uint64_t tick, std::uint64_t bytes) {
    const std::uint64_t piece_ticks = setup_.ticks_of(piece_bytes / distances_.expected_bytes_per_ms(primary_));
    received_bytes_ = std::min<std::uint64_t>(received_bytes_ + bytes, limits::body_bytes_max);
    receiving_.add(tick, std::min(tick - last_piece_, piece_ticks));
    last_piece_ = last_primary_sign_ = tick;
    if (progress_deadline_) {
        const std::uint64_t later = std::min(tick + progress_patience_, progress_latest_);
        progress_deadline_ = std::max(*progress_deadline_, later);
    }
}

bool Pacemaker::is_receiving(std::uint64_t tick) const {
    return last_piece_ != 0 && setup_.ms_of(tick - last_piece_) < shortest_ms() + 2 * distances_.reach_ms(primary_);
}

// In crash mode, a commit after the deadline shows that the timeout was too short, and doubles it (rule 8f). Otherwise
// this replica would time out on the next block too, just when the grants for its first pre-vote arrive, and would
// replace a primary that commits a block in every round trip.
void Pacemaker::progressed(std::uint64_t tick) {
    const bool was_overdue = progress_deadline_ && tick >= *progress_deadline_ + transit_ticks_;
    if (was_overdue && setup_.crash_mode && setup_.options.adaptive &&
        setup_.ms_of(progress_patience_) < setup_.options.progress_max_ms) {
        backoff_ = std::min(backoff_ + 1, backoff_max);
        last_backoff_decay_ = tick;
    }
    received_bytes_ = 0;
    last_commit_ = tick;
    committed_in_view_ = true;
    stalled_since_.reset();
    progress_deadline_.reset();
}

// Returns how long an envelope has waited for the primary (T5). Time spent executing blocks is excluded,
// because clients control execution cost and even a correct primary must execute the blocks in flight first. The
// exclusion stops once more blocks have been executed than could have preceded the envelope; otherwise a faulty primary
// could hide behind expensive blocks. Large relayed envelopes need more blocks than their operations do, so the bytes
// committed in the meantime extend that count, up to the relay quotas of all backup replicas.
std::uint64_t Pacemaker::ticks_waited(std::uint64_t since, std::uint64_t tick) const {
    const std::uint64_t relayed_bytes =
        std::min<std::uint64_t>(committed_bytes_.since(since), (setup_.quorum.n - 1) * EnvelopePool::relayed_bytes_max);
    const std::uint64_t blocks = setup_.window + queued_blocks + relayed_bytes / full_block_bytes_min;
    const std::uint64_t excused_until = executed_blocks_.reached(since, blocks).value_or(tick);
    const std::uint64_t excused = executing_.since(since + 1) - executing_.since(excused_until + 1);
    LOYAL_ASSERT(since <= tick && excused <= tick - since, "execution cannot excuse more time than has passed");
    return tick - since - excused;
}

void Pacemaker::ordered(const Block& block, View view, const std::vector<std::uint64_t>& given, std::uint64_t tick) {
    committed_bytes_.add(tick, block.header.body_bytes);
    if (block.header.view != view) {
        return;
    }
    for (const std::uint64_t since : given) {
        latencies_ms_.add(setup_.ms_of(ticks_waited(since, tick)));
    }
    std::erase(suspects_, setup_.primary_of(view));
}

// The recorded voting time excludes the delay due to distance and block size, because the timeouts already allow for
// both.
void Pacemaker::voted(std::uint64_t appended_tick, std::uint64_t tick) {
    LOYAL_ASSERT(appended_tick <= tick, "a block must be accepted before it is committed");
    if (appended_tick == 0) {
        return;
    }
    block_ms_ = setup_.ms_of(tick - appended_tick);
    turn_.longest_block_ms = std::max(turn_.longest_block_ms, block_ms_);
    const std::uint64_t network_ms = progress_round_trips / 2 * distances_.reach_ms(primary_) +
                                     setup_.ms_of(transfer_ticks(committed_bytes_.since(appended_tick)));
    voting_times_.add(primary_, unless_fast(block_ms_ - std::min(block_ms_, network_ms)), setup_.ms_of(tick));
}

std::uint64_t Pacemaker::pending_sync_ms(std::uint64_t tick) const {
    return syncing_.empty() ? 0 : setup_.ms_of(tick - syncing_.front().second);
}

void Pacemaker::watch_disk(std::uint64_t tick) {
    if (!syncing_.empty()) {
        sync_ms_.add(pending_sync_ms(tick), setup_.ms_of(tick));
    }
}

void Pacemaker::persisted(PersistId id, std::uint64_t tick) {
    watch_disk(tick);
    while (!syncing_.empty() && syncing_.front().first <= id) {
        syncing_.pop_front();
    }
}

void Pacemaker::heartbeat_sent(Height committed, std::uint64_t tick) {
    last_heartbeat_sent_ = tick;
    proposal_sent(committed, tick);
}

void Pacemaker::proposal_sent(Height committed, std::uint64_t tick) {
    last_sign_sent_ = tick;
    announced_ = committed;
}

// ---- Checks made on every tick

const char* Pacemaker::why_leave(const ViewFacts& facts, std::uint64_t tick) {
    time_turn(facts, tick);
    const char* failure = find_failure(facts, tick);
    turn_.has_failed = failure != nullptr;
    if (turn_.has_failed || !rotates() || setup_.leads(facts.view)) {
        return failure;
    }
    const std::uint64_t blocks = setup_.options.tenure_blocks;
    const bool exceeds_blocks =
        blocks != 0 && !facts.end_in_chain && facts.blocks * 100 >= blocks * (100 + tenure_grace_percent);
    const bool exceeds_time = turn_.ms >= deadline_ms_ && setup_.rules.has("L5");
    return exceeds_blocks || exceeds_time ? "the primary stays beyond its tenure" : nullptr;
}

// Work that ends without a new block, such as the view's base, starts no turn, so that an idle cluster changes no
// views.
void Pacemaker::time_turn(const ViewFacts& facts, std::uint64_t tick) {
    if (!tenure_began_ && facts.blocks > 0) {
        tenure_began_ = tick;
    }
    stalled_since_ = facts.has_work ? std::optional(stalled_since_.value_or(tick)) : std::nullopt;
    if (facts.executing) {
        executing_.add(tick, 1);
    }
    const bool is_timed = facts.has_work || facts.oldest_request || tenure_began_;
    turn_.began = is_timed ? std::optional(turn_.began.value_or(tick)) : std::nullopt;
    turn_.ms = setup_.ms_of(tick - turn_.began.value_or(tick));
    const std::uint64_t arriving_since =
        received_bytes_ > 0 ? std::max(last_commit_, turn_.began.value_or(tick)) : tick;
    const std::uint64_t since =
        std::min({stalled_since_.value_or(tick), facts.oldest_request.value_or(tick), arriving_since});
    turn_.waited_ms = setup_.ms_of(tick - std::max(since, entered_tick_));
}

const char* Pacemaker::find_failure(const ViewFacts& facts, std::uint64_t tick) {
    if (silent_primary(facts.view, tick)) {
        return facts.may_retry_pre_vote ? "the primary is silent" : nullptr;
    }
    if (facts.catches_up) {
        progress_deadline_.reset();
        return nullptr;
    }
    return facts.delays_requests ? "the primary delays requests" : no_progress(facts, tick);
}

// Returns true if the primary has been silent for too long (T4). Ten missed heartbeats always count. From five on, the
// phi accrual detector decides, if it has enough samples from this view. Both limits double with the backoff: on a slow
// network heartbeats can be late, and without the doubling every view could end before its first block arrived.
bool Pacemaker::silent_primary(View view, std::uint64_t tick) const {
    const Options& options = setup_.options;
    const std::uint64_t silence_ms = setup_.ms_of(tick - last_primary_sign_);
    const auto limit_ms = [&](std::uint64_t missing) {
        const std::uint64_t first = missing * options.heartbeat_ms;
        return retransmission_ms() + std::min(setup_.rules.has("T4-backoff") ? doubled(first) : first,
                                              std::max(options.progress_max_ms, first));
    };
    if (setup_.leads(view) || silence_ms < silence_heartbeats_min * options.heartbeat_ms ||
        silence_ms < limit_ms(silence_heartbeats_min)) {
        return false;
    }
    const HeartbeatWindow& arrivals = heartbeats_.at(setup_.primary_of(view).value);
    const bool suspicious = options.adaptive && setup_.rules.has("T4-phi") && arrivals.trained() &&
                            arrivals.phi(setup_.ms_of(tick) - retransmission_ms()) >= options.phi_threshold;
    return suspicious || silence_ms >= limit_ms(silence_heartbeats);
}

void Pacemaker::start_progress(View view, std::uint64_t tick) {
    progress_deadline_ = progress_began_ = tick;
    progress_patience_ = 0;
    extend_progress(view);
}

// Moves the deadline of the running progress timer out to the current timeout (T1). The primary gives itself the
// maximum extension from the start, because it gets no signal while its own large block is still being sent. That does
// not hurt liveness: the correct backup replicas alone are enough for a view change.
void Pacemaker::extend_progress(View view) {
    const std::uint64_t patience = current_progress_ticks(view);
    const bool leads = setup_.leads(view) && !setup_.crash_mode && setup_.rules.has("T1-leader");
    progress_patience_ =
        std::max(progress_patience_, setup_.rules.has("L2-transfer") ? patience : progress_ticks(view));
    progress_latest_ = progress_began_ + fairness_progress * progress_patience_;
    progress_deadline_ =
        std::max(progress_deadline_.value_or(0), leads ? progress_latest_ : progress_began_ + patience);
}

const char* Pacemaker::no_progress(const ViewFacts& facts, std::uint64_t tick) {
    if (!facts.has_work) {
        progress_deadline_.reset();
        return nullptr;
    }
    if (!progress_deadline_) {
        start_progress(facts.view, tick);
        return nullptr;
    }
    // Restart the timer while blocks are executing. Clients control the execution time, and the primary cannot propose
    // far ahead of its executor.
    if (facts.executing) {
        start_progress(facts.view, tick);
    }
    // Since the timer started, this replica may have learned the distances (W1), or a disk may have stalled (T8).
    extend_progress(facts.view);
    // The primary cannot measure its own connections, so it assumes the lowest rate.
    const std::uint64_t bytes =
        std::min(std::max(facts.block_bytes, received_bytes_) + facts.relayed_bytes, in_transit_bytes_max);
    const std::uint64_t slowest_ticks = bytes / distances_.lowest_bytes_per_ms() / setup_.options.tick_ms;
    transit_ticks_ = setup_.leads(facts.view) ? slowest_ticks : transfer_ticks(bytes);
    if (is_overdue(tick, *progress_deadline_, transit_ticks_) && setup_.rules.has("T1")) {
        return facts.may_retry_pre_vote ? "no progress" : nullptr;
    }
    return leaves_out(facts, tick) && facts.may_retry_pre_vote ? "the primary leaves an envelope out" : nullptr;
}

// Returns true if `waited` has reached `limit` plus the time allowed for data in transit. If only that allowance
// prevents the timeout, the rates of the other connections should be measured, because they bound the allowance (W1).
bool Pacemaker::is_overdue(std::uint64_t waited, std::uint64_t limit, std::uint64_t for_transfer) {
    const bool is_postponed = waited >= limit && waited < limit + for_transfer;
    needs_rates_ = needs_rates_ || is_postponed;
    return waited >= limit && !is_postponed;
}

// Returns true if a relayed envelope has not been proposed in time (T5). The envelope may wait behind blocks that were
// seen arriving, but only behind as many bytes as a correct primary could have put ahead of it.
bool Pacemaker::leaves_out(const ViewFacts& facts, std::uint64_t tick) {
    if (!facts.left_out_since || setup_.leads(facts.view) || !setup_.rules.has("T5")) {
        return false;
    }
    const std::uint64_t since = *facts.left_out_since;
    const std::uint64_t ahead_bytes_max =
        (setup_.quorum.n - 1) * EnvelopePool::relayed_bytes_max + setup_.window * limits::body_bytes_target;
    const std::uint64_t ahead_ticks =
        std::min(receiving_.since(since), transfer_ticks(std::min(committed_bytes_.since(since), ahead_bytes_max)));
    return is_overdue(ticks_waited(since, tick), fairness_progress * progress_ticks(facts.view),
                      ahead_ticks + transit_ticks_);
}

// The timeout is computed on every call, because a replica that has just started learns the distances while it waits.
// A replica that has the NEW-VIEW and is only fetching its base waits longer, as it does for a large message (T1).
bool Pacemaker::new_view_overdue(View promised, bool fetches_base, std::uint64_t tick) {
    new_view_awaited_ = new_view_awaited_.value_or(tick);
    return tick - *new_view_awaited_ >= (fetches_base ? fairness_progress : 1) * first_progress_ticks(promised);
}

bool Pacemaker::new_view_may_wait(std::uint64_t tick) const {
    return !new_view_awaited_ || tick - *new_view_awaited_ < setup_.ticks_of(shortest_ms() / 2);
}

bool Pacemaker::heartbeat_due(bool leading, Height committed, std::uint64_t tick) const {
    // In crash mode backup replicas learn of commits only from the primary, so it announces them immediately.
    const bool news = setup_.crash_mode && leading && committed > announced_;
    const std::uint64_t heartbeat_ms = setup_.options.heartbeat_ms;
    // Even a busy primary sends heartbeats as often as a backup replica, because peers judge its health by fields that
    // proposals lack.
    return news || (leading && tick - last_sign_sent_ >= setup_.ticks_of(heartbeat_ms)) ||
           tick - last_heartbeat_sent_ >= setup_.ticks_of(backup_heartbeats * heartbeat_ms);
}

// ---- Queries from other components

bool Pacemaker::rotates() const {
    return !setup_.crash_mode && setup_.options.tenure_ms != 0 && setup_.rules.has("L1");
}

// Returns the time from the end of a turn to its deadline, in which the END block must commit (L5).
std::uint64_t Pacemaker::grace_ms() const {
    return std::max(setup_.options.tenure_ms * tenure_grace_percent / 100, 2 * setup_.options.progress_min_ms);
}

// A primary whose blocks are slow ends its turn early, so that the deadline does not cut off a transfer (L1).
bool Pacemaker::tenure_over(std::uint64_t blocks) const {
    const Options& options = setup_.options;
    const std::uint64_t late_ms = turn_.longest_block_ms - std::min(turn_.longest_block_ms, grace_ms() / 2);
    return rotates() && tenure_began_ &&
           ((options.tenure_blocks != 0 && blocks >= options.tenure_blocks) ||
            turn_.ms + std::min(late_ms, options.tenure_ms / 4) >= options.tenure_ms);
}

// On a slow disk, a write that starts just before the next block arrives would delay that block by a whole sync.
bool Pacemaker::is_idle(std::uint64_t tick) const {
    const std::uint64_t idle_ms = setup_.options.heartbeat_ms + std::min(slow_disk_ms(), slow_idle_ms_max);
    return tick - last_commit_ >= setup_.ticks_of(idle_ms);
}

bool Pacemaker::misses_primary(std::uint64_t tick) const {
    return tick - last_primary_sign_ >=
           setup_.ticks_of(silence_heartbeats_min * setup_.options.heartbeat_ms + retransmission_ms());
}

bool Pacemaker::is_stuck(View view, std::uint64_t tick) const {
    return progress_deadline_ && *progress_deadline_ + transit_ticks_ < tick + progress_ticks(view) / 2;
}

// A replica that was primary until recently relays immediately, because clients sent it their envelopes on the
// assumption that it still is.
std::uint64_t Pacemaker::relay_ticks(std::uint64_t tick) const {
    const bool former = led_until_ && tick - *led_until_ < setup_.ticks_of(former_primary_ms);
    const std::uint64_t distance_ticks = 2 * distances_.primary_ms(primary_) / setup_.options.tick_ms;
    return former ? 0 : setup_.ticks_of(setup_.options.order_latency_ms) + distance_ticks;
}

// A request that is already on its way back in a large proposal should not be relayed. If nothing is arriving, waiting
// for a slow network would only delay a client that cannot reach the primary.
std::uint64_t Pacemaker::relay_bytes_per_ms(std::uint64_t tick) const {
    return is_receiving(tick) ? distances_.expected_bytes_per_ms(primary_) : limits::bytes_per_ms_min;
}

// A relay is repeated only when it could have reached the primary and come back in a proposal.
std::uint64_t Pacemaker::relay_again_ticks(View view, std::uint64_t relayed_bytes) const {
    const std::uint64_t round_trips = 3 * distances_.primary_ms(primary_) / setup_.options.tick_ms;
    return std::max({progress_ticks(view) / 4, setup_.resend_ticks(), round_trips}) +
           transfer_ticks(relayed_bytes + received_bytes_);
}

void Pacemaker::fill(Status& status, View view, std::uint64_t tick) const {
    LOYAL_ASSERT(status.suspicion.empty(), "the statistics must be listed by replica index");
    for (std::size_t i = 0; i < setup_.quorum.n; ++i) {
        const ReplicaIndex replica(static_cast<std::uint16_t>(i));
        PeerSuspicion suspicion = reported_[i];
        if (!setup_.is_self(replica)) {
            suspicion.phi = heartbeats_[i].phi(setup_.ms_of(tick));
            suspicion.interval_ms = heartbeats_[i].interval_ms();
        }
        status.suspicion.push_back(suspicion);
    }
    status.progress_timeout_ms = progress_ms(view);
    status.last_time_out = last_time_out_;
}

}  // namespace loyal::consensus
