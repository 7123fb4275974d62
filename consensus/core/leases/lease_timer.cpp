#include "consensus/core/leases/lease_timer.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "consensus/elapsed_time.h"

namespace loyal::consensus {
namespace {

using Ms = std::int64_t;

constexpr Ms drift_divisor = 4'096;    // A replica discounts its clock by this fraction, in case it runs fast.
constexpr Ms credit_kept_max = 2'000;  // The credit that survives a block. The lease margin covers it (H5).
static_assert(credit_kept_max < Ms{limits::lease_margin_ms - limits::lease_margin_cut_ms});
// The primary leaves this much of the quorum's credit unused, so that a block that arrives unusually fast need not
// wait.
constexpr Ms credit_reserve = 500;
// A replica without credit has to wait for each block that states any time, so a busy primary states it in steps.
constexpr Ms statement_min = 100, unstated_kept_max = 250;
constexpr Ms short_statement_max = limits::lease_step_ms_max;  // A statement up to this long needs no witnesses.
constexpr Ms witness_tolerance = 1'000;                        // By how much the replicas' witnessed times may differ.
constexpr Ms interruption_max = limits::interruption_ms_max;
constexpr Ms withheld_max = 5'000;
constexpr std::size_t committed_blocks_kept = 64;  // A report about an older block is ignored.
constexpr Ms rounding_max = 2;  // Replicas that adopt each other's figures must not gain time by rounding.
constexpr Ms tick_interval = limits::lease_tick_ms;

Ms in_units(std::uint64_t wait_ms) {
    return static_cast<Ms>((wait_ms + elapsed_unit_ms - 1) / elapsed_unit_ms * elapsed_unit_ms);
}

}  // namespace

LeaseTimer::LeaseTimer(Settings settings, HeaderOf header_of)
    : settings_(std::move(settings)), header_of_(std::move(header_of)), peers_(settings_.quorum.n) {}

// ---- Observations

void LeaseTimer::begin_reading(std::uint64_t monotonic_ms) {
    has_reading_ = true;
    first_reading_ms_ = first_reading_ms_.value_or(monotonic_ms);
    const auto total = static_cast<Ms>(monotonic_ms - *first_reading_ms_);
    const Ms before = std::exchange(now_, std::max(now_, total - total / drift_divisor));
    if (is_available_ && now_ - before <= interruption_max) {  // Otherwise the process was paused.
        stopwatch_ += now_ - before;
    }
    if (withheld_ > 0 && now_ / 1'000 != before / 1'000) {
        --withheld_;  // The drift of a correct primary's clock must not add up to a complaint.
    }
    for (std::size_t i = 0; has_new_reports_ && i < peers_.size(); ++i) {
        if (const auto beat = std::exchange(peers_[i].unread, std::nullopt)) {
            peers_[i].last_seen_at = now_;
            // A heartbeat without figures leaves the sender's previous report in force. If there is none, it counts as
            // zero, so that the primary states nothing for which the sender would have to wait.
            if (beat->credit_ms == 0 && peers_[i].reported && settings_.rules.has("H7-unknown")) {
                continue;
            }
            // Witnessed time without the credit for it would make this replica refuse both short and long statements.
            const Ms credit = Ms{beat->credit_ms} - rounding_max;
            const Ms witnessed = std::min(Ms{beat->witnessed_ms} - rounding_max, credit);
            peers_[i].reported = {beat->committed, now_ - credit, stopwatch_ - witnessed};
            peers_[i].is_carried = false;
        }
    }
}

void LeaseTimer::follow(const BlockRef& head, const BlockRef& committed) {
    is_following_ = !chain_.empty() && chain_.back().block == head;
    if (!has_reading_) {
        return;
    }
    if (!std::exchange(is_following_, true)) {
        const std::vector<BlockRef> blocks = rewind_to_ancestor_of(head, committed.height);
        for (auto block = blocks.rbegin(); block != blocks.rend(); ++block) {
            append(*block, chain_.empty() ? nullptr : header_of_(chain_.back().block), header_of_(*block));
        }
    }
    if (std::exchange(committed_, committed) == committed && !has_new_reports_) {
        return;
    }
    has_new_reports_ = false;
    if (const auto index = committed_index()) {
        carry_reports(*index);
        if (settings_.rules.has("H7-adopt")) {
            adopt_reports(*index);
        }
    }
    while (chain_.size() > 1 && chain_.front().block.height.plus(committed_blocks_kept) < committed.height) {
        chain_.pop_front();
    }
}

// Drops the timed blocks that are not ancestors of `head`, and returns the blocks up to `head` that are not timed yet,
// newest first. If no timed block is a known ancestor, the timing starts again without credit. It then includes the
// committed block, to which all reports refer.
std::vector<BlockRef> LeaseTimer::rewind_to_ancestor_of(const BlockRef& head, Height committed) {
    std::vector<BlockRef> blocks;
    for (BlockRef block = head;;) {
        while (!chain_.empty() && chain_.back().block.height >= block.height && chain_.back().block != block) {
            chain_.pop_back();
        }
        if (!chain_.empty() && chain_.back().block == block) {
            return blocks;
        }
        blocks.push_back(block);
        const Header* header = header_of_(block);
        if (header == nullptr || (chain_.empty() && block.height <= committed)) {
            chain_.clear();
            return blocks;
        }
        block = {block.height.minus(1), header->parent};
    }
}

// A block that this replica has not checked, such as the base of a view, may state more than the credit. Some correct
// replica has checked it, so the credit becomes zero and not negative. A block of an older feature version may have
// used up the whole lease margin, and leaves no credit.
void LeaseTimer::append(const BlockRef& block, const Header* parent, const Header* header) {
    Timed timed{block, 0, 0, now_, {}, now_, now_, stopwatch_, stopwatch_};
    if (parent != nullptr && header != nullptr && header->feature_version >= feature_version_elapsed_time) {
        timed.stated = static_cast<Ms>(stated_elapsed_ms(parent->hlc, header->hlc));
        timed.credit_kept = credit_kept_max;
        timed.credit_from = std::min(timed.deduct(chain_.back().credit_from, now_), now_);
        timed.unstated_from = std::clamp(chain_.back().unstated_from + timed.stated, now_ - unstated_kept_max, now_);
    }
    chain_.push_back(timed);
    wants_tick_ = false;
}

// Brings the peers' credits up to the committed block. A quorum had each block by the time of its commit.
void LeaseTimer::carry_reports(std::size_t committed) {
    for (std::size_t i = committed + 1; i > 0 && !chain_[i - 1].committed_at; --i) {
        chain_[i - 1].committed_at = now_;
    }
    const Height first = chain_.front().block.height;
    for (Peer& peer : peers_) {
        if (peer.reported && peer.reported->height >= first && peer.reported->height <= committed_.height &&
            !std::exchange(peer.is_carried, true)) {
            peer.carried = peer.reported;
        }
        for (auto& credit = peer.carried; credit && credit->height >= first && credit->height < committed_.height;) {
            credit->height = credit->height.next();
            const Timed& timed = chain_[credit->height.value - first.value];
            credit->credit_from = timed.deduct(credit->credit_from, timed.committed_at.value_or(now_));
        }
    }
}

// Adopts the credit and witnessed time that f+1 peers report. One of those peers is correct, so the values are as safe
// as this replica's own. Every correct replica therefore adopts a value that a quorum reports, which keeps the lower
// limit in confirms() from exceeding the upper limits.
void LeaseTimer::adopt_reports(std::size_t committed) {
    Timed& timed = chain_[committed];
    if (const auto from = ranked(&Peer::reported, &Figures::witnessed_from, settings_.quorum.w)) {
        timed.witnessed_from = std::min(timed.witnessed_from, *from);
        timed.unstated_from = std::min(timed.unstated_from, now_ - (stopwatch_ - *from));
    }
    if (const auto from = ranked(&Peer::carried, &Figures::credit_from, settings_.quorum.w)) {
        timed.credit_from = std::min(timed.credit_from, *from);
        for (std::size_t i = committed + 1; i < chain_.size(); ++i) {
            Timed& child = chain_[i];
            child.credit_from = std::min(child.credit_from, child.deduct(chain_[i - 1].credit_from, child.seen_at));
        }
    }
}

void LeaseTimer::on_heartbeat(ReplicaIndex from, const Heartbeat& beat) {
    Peer& peer = peers_.at(from.value);
    peer.unread = beat;
    peer.is_stalled = beat.is_stalled != 0;
    has_new_reports_ = true;
}

void LeaseTimer::add_report(Heartbeat& beat) {
    beat.is_stalled = is_stalled_ ? 1 : 0;
    const Timed* timed = reportable();
    if (timed == nullptr) {
        return;
    }
    reported_ = committed_.height;
    if (committed_.height == beat.committed) {
        // A credit of 0 would mean no report. The receiver deducts rounding_max, which covers the added millisecond.
        beat.credit_ms = static_cast<std::uint32_t>(std::clamp(now_ - timed->credit_from, Ms{1}, Ms{UINT32_MAX}));
        beat.witnessed_ms =
            static_cast<std::uint32_t>(std::min(stopwatch_ - timed->witnessed_from, Ms{elapsed_ms_max}));
    }
}

bool LeaseTimer::owes_report() const {
    const Timed* timed = reported_ != committed_.height ? reportable() : nullptr;
    return timed != nullptr && stopwatch_ - timed->witnessed_from >= tick_interval;
}

void LeaseTimer::tick(bool waits, bool has_requests) {
    const auto is_within_limit = [this](std::optional<Ms> time) { return time && now_ <= *time + interruption_max; };
    if (waits || is_within_limit(received_at_)) {
        waits_since_ = waits_since_.value_or(now_);
    } else if (!has_requests) {  // A new view restarts the timers of the requests, but their clients keep waiting.
        waits_since_.reset();
    }
    is_stalled_ = std::exchange(has_outage_, false) || (waits_since_ && !is_within_limit(waits_since_));
    constexpr std::uint64_t heartbeats = 12;  // Three of a backup replica.
    const Ms lasts = std::max(interruption_max, static_cast<Ms>(heartbeats * settings_.heartbeat_ms));
    const auto works = [&](const Peer& peer) {
        return (peer.unread || (peer.last_seen_at && now_ <= *peer.last_seen_at + lasts)) && !peer.is_stalled;
    };
    const bool has_quorum = is_within_limit(committed_at_) ||
                            std::cmp_greater_equal(1 + std::ranges::count_if(peers_, works), settings_.quorum.q);
    is_available_ = has_quorum && !is_stalled_;
    // If outages recur, short statements still count the time between them.
    wants_tick_ = wants_tick_ || !is_available_;
}

void LeaseTimer::committed() {
    committed_at_ = now_;
    waits_since_ = received_at_ = std::nullopt;
    is_stalled_ = false;
}

// The next primary states the time so far. A Byzantine replica that ends the turns of the others early could otherwise
// leave out several of those turns at once. After an END block, another block would keep an idle cluster rotating.
void LeaseTimer::left_view(bool has_ended) {
    wants_tick_ = wants_tick_ || !has_ended;
    withheld_ = complain_until_ = 0;
}

// ---- The figures

std::optional<std::size_t> LeaseTimer::committed_index() const {
    if (chain_.empty() || committed_.height < chain_.front().block.height) {
        return std::nullopt;
    }
    const std::size_t index = committed_.height.value - chain_.front().block.height.value;
    return index < chain_.size() && chain_[index].block == committed_ ? std::optional(index) : std::nullopt;
}

// A replica that has just started does not know its figures while it may yet adopt much higher ones from f+1 peers. It
// waits only briefly, because the primary meanwhile relies on its earlier report, and may state what it has to refuse.
const LeaseTimer::Timed* LeaseTimer::reportable() const {
    const auto index = committed_index();
    if (!index) {
        return nullptr;
    }
    const Timed& timed = chain_[*index];
    const auto may_know_more = [&](const Peer& peer) {  // Also true of this replica's own entry.
        const std::optional<Figures>& report = peer.reported;
        return !report || report->height > committed_.height ||
               (report->height == committed_.height &&
                report->witnessed_from + short_statement_max < timed.witnessed_from);
    };
    const bool waits = now_ <= interruption_max && settings_.rules.has("H7-unknown") &&
                       std::cmp_greater(std::ranges::count_if(peers_, may_know_more), settings_.quorum.w);
    return waits ? nullptr : &timed;
}

std::optional<Ms> LeaseTimer::ranked(std::optional<Figures> Peer::* source, Ms Figures::* from,
                                     std::size_t rank) const {
    std::vector<Ms> starts;
    for (const Peer& peer : peers_) {
        if (const std::optional<Figures>& figures = peer.*source; figures && figures->height == committed_.height) {
            starts.push_back(*figures.*from);
        }
    }
    std::ranges::sort(starts);
    return rank > 0 && rank <= starts.size() ? std::optional(starts[rank - 1]) : std::nullopt;
}

Ms LeaseTimer::witnessed() const {
    return head() != nullptr ? stopwatch_ - head()->witnessed_from : 0;
}

Ms LeaseTimer::quorum_time() const {
    if (head() == nullptr || head()->block != committed_) {
        return 0;
    }
    const auto from = settings_.quorum.q == 1
                          ? std::optional(head()->witnessed_from)
                          : ranked(&Peer::reported, &Figures::witnessed_from, settings_.quorum.q - 1);
    return from ? std::min({witnessed(), stopwatch_ - *from, Ms{elapsed_ms_max}}) : 0;
}

// Returns the credit that a quorum has for the head, assuming that the peers are only now receiving the uncommitted
// blocks. In crash mode peers do not check the stated time, so only the local credit counts.
Ms LeaseTimer::quorum_credit() const {
    Ms from = chain_.back().credit_from;
    if (const auto index = committed_index(); index && !settings_.crash_mode) {
        Ms peers_from =
            ranked(&Peer::carried, &Figures::credit_from, settings_.quorum.q - 1).value_or(chain_[*index].credit_from);
        for (std::size_t i = *index + 1; i < chain_.size(); ++i) {
            peers_from = chain_[i].deduct(peers_from, now_);
        }
        from = std::max(from, peers_from);
    }
    return now_ - from;
}

Ms LeaseTimer::elapsed() const {
    return head() != nullptr ? now_ - head()->unstated_from : 0;
}

Ms LeaseTimer::covered() const {
    if (head() == nullptr) {
        return 0;
    }
    const Ms credit = settings_.rules.has("H7-credit") ? quorum_credit() - credit_reserve : elapsed();
    return std::min({elapsed(), credit, Ms{elapsed_ms_max}});
}

Ms LeaseTimer::statable() const {
    Ms most = covered();
    if (most > short_statement_max) {
        most = std::clamp(std::min(witnessed(), quorum_time() + witness_tolerance / 2), short_statement_max, most);
    }
    return std::max(Ms{0}, most);
}

// ---- Empty blocks

// Returns true if deferring the block any longer would lose time, because the quorum's time has fallen behind. A
// Byzantine replica can cause that without an outage once a correct one has left the view, and so counts as stalled: it
// tells only the backup replicas that it is stalled too. Short statements then count the time, and need no witnesses.
bool LeaseTimer::outruns_witnesses() const {
    return elapsed() > interruption_max && settings_.rules.has("H7-early") &&
           covered() > std::max(interruption_max, quorum_time() + witness_tolerance / 2);
}

bool LeaseTimer::is_due(std::uint64_t wait_ms) const {
    const Ms wait = in_units(wait_ms);
    const bool defers = !wants_tick_ && elapsed() - witnessed() <= interruption_max && !outruns_witnesses() &&
                        settings_.rules.has("H7-all");
    return (!defers || elapsed() >= wait) && statable() >= std::min(wait, tick_interval);
}

// Allows extra time, because the primary may have received the parent later than this replica, and may have to rebuild
// credit_reserve. A block is also overdue once too much time has passed unwitnessed. The primary must not defer it
// then, because the primary itself can make time pass unwitnessed by stalling one backup replica.
bool LeaseTimer::is_overdue(std::uint64_t wait_ms) const {
    return elapsed() >= in_units(wait_ms) + 2 * credit_reserve || elapsed() - witnessed() > 2 * interruption_max;
}

bool LeaseTimer::is_stale(std::uint64_t wait_ms) const {
    return in_units(wait_ms) > tick_interval && elapsed() > tick_interval;
}

// ---- Statements

std::uint64_t LeaseTimer::to_state(std::optional<std::uint64_t> wait_ms) const {
    if (!settings_.rules.has("H7-all")) {
        return wait_ms && is_due(*wait_ms) ? static_cast<std::uint64_t>(std::min(in_units(*wait_ms), tick_interval))
                                           : 0;
    }
    const Ms least = wait_ms ? std::min(in_units(*wait_ms), statement_min) : statement_min;
    const Ms most = elapsed() >= least ? statable() : 0;
    return most >= least ? static_cast<std::uint64_t>(most) : 0;
}

bool LeaseTimer::confirms(std::uint64_t stated_ms, bool is_timed) const {
    if (head() == nullptr) {
        return stated_ms == 0;
    }
    const auto stated = static_cast<Ms>(stated_ms);
    const bool has_passed = stated <= now_ - head()->credit_from || !settings_.rules.has("H7-credit");
    const bool is_witnessed =
        stated <= std::max(short_statement_max, witnessed() + witness_tolerance) || !settings_.rules.has("H7");
    const bool is_complete = !is_timed || witnessed() <= withheld_max || stated >= quorum_time() - withheld_max ||
                             !settings_.rules.has("H7-complete");
    return has_passed && is_witnessed && is_complete;
}

// Adds up the time that the primary's blocks have left out, and complains if it is too much. The observed time ignores
// the peers' reports: a late block lengthens the observed time before it, and shortens the time after it by as much.
// The reports of peers that got the block sooner would undo only the second effect.
//
// A block that is not timed adds nothing to the sum, but may make up for earlier ones. A busy primary states time in
// steps, and a block whose parent is not executed yet counts as timed even if the state has no lease.
void LeaseTimer::accepted(std::uint64_t stated_ms, bool is_timed) {
    if (head() == nullptr) {
        return;
    }
    const Ms due = std::min(stopwatch_ - head()->observed_from, std::max(short_statement_max, quorum_time()));
    const Ms sum = withheld_ + due - static_cast<Ms>(stated_ms);
    withheld_ = is_timed ? std::max(sum, -credit_kept_max) : std::min(withheld_, std::max(sum, Ms{0}));
    if (withheld_ > withheld_max) {
        withheld_ = 0;
        complain_until_ = now_ + 2 * withheld_max;  // Long enough to overlap with the others' complaints.
    }
}

}  // namespace loyal::consensus
