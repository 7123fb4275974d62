#include "consensus/gap_witness.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace loyal::consensus {
namespace {

// Replicas see the same event at different times, so a primary stays careful for longer than its voters require.
constexpr std::uint64_t gap_settle_ms = limits::lease_margin_ms + 1'200;
constexpr std::uint64_t withheld_ms_max = 5'000;

}  // namespace

void GapWitness::clock(std::uint64_t wall_ms) {
    if (wall_ms < now_ms_) {  // Times from before a step back must not stay in the future.
        const auto move_back = [by = now_ms_ - wall_ms](std::uint64_t& time) { time -= std::min(time, by); };
        std::ranges::for_each(heard_ms_, move_back);
        for (std::uint64_t* time : {&ticked_ms_, &disturbed_ms_, &jumped_ms_, &require_skip_until_ms_, &skip_until_ms_,
                                    &tick_until_ms_, &complain_until_ms_}) {
            move_back(*time);
        }
        if (waits_since_ms_) {
            move_back(*waits_since_ms_);
        }
    }
    now_ms_ = wall_ms;
    if (now_ms_ > ticked_ms_ + interruption_ms_max) {  // The process has just started, or it was paused.
        disturbed_ms_ = jumped_ms_ = now_ms_;
    }
    if (std::exchange(is_stepping_, false)) {
        disturbed_ms_ = now_ms_;
        // Without the margin, a primary could move a part of each step into the neighboring gaps (H2).
        require_skip_until_ms_ = now_ms_ + limits::lease_margin_ms;
        skip_until_ms_ = now_ms_ + gap_settle_ms;
    }
}

// A peer that was silent cannot witness the current gap, so the gap should end while the others still can.
void GapWitness::heard(ReplicaIndex peer) {
    if (peer.value < heard_ms_.size() &&
        std::exchange(heard_ms_[peer.value], now_ms_) + interruption_ms_max < now_ms_) {
        request_ticks(limits::lease_step_ms_max);
    }
}

void GapWitness::tick(bool waits, bool has_requests) {
    ticked_ms_ = now_ms_;
    heard(self_);
    if (waits) {
        waits_since_ms_ = waits_since_ms_.value_or(now_ms_);
    } else if (!has_requests) {  // A new view restarts the timers of the requests, but their clients keep waiting.
        waits_since_ms_.reset();
    }
    const auto is_recent = [this](std::uint64_t time_ms) { return now_ms_ <= time_ms + interruption_ms_max; };
    if (std::cmp_less(std::ranges::count_if(heard_ms_, is_recent), quorum_) ||
        !is_recent(waits_since_ms_.value_or(now_ms_))) {
        disturbed_ms_ = now_ms_;
    }
}

void GapWitness::committed() {
    waits_since_ms_.reset();
    failed_views_ = 0;
}

// The voters may have rejected a mark because of an event that this replica missed. Each failed view therefore leads to
// a weaker mark, and no replica rejects the weakest.
void GapWitness::left_view(bool failed) {
    withheld_ms_ = complain_until_ms_ = 0;
    if (failed) {
        disturbed_ms_ = now_ms_;
        if (++failed_views_ > 1) {
            skip_until_ms_ = now_ms_ + gap_settle_ms;
        }
    }
}

GapMark GapWitness::mark(const Parent& parent) const {
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    if (begin_ms < require_skip_until_ms_ || (parent.is_timed && begin_ms < std::max(skip_until_ms_, jumped_ms_))) {
        return GapMark::skipped;
    }
    const bool is_long = now_ms_ > begin_ms + limits::lease_step_ms_max;
    return parent.is_deferred && is_long && disturbed_ms_ <= begin_ms ? GapMark::witnessed : GapMark::none;
}

void GapWitness::request_ticks(std::uint64_t for_ms) {
    tick_until_ms_ = std::max(tick_until_ms_, now_ms_ + for_ms);
}

// Gaps grow gradually after an outage, so that recurring outages discard only a small part of the time between them.
bool GapWitness::wants_tick(const Parent& parent) const {
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    const std::uint64_t calm_ms = begin_ms - std::min(begin_ms, disturbed_ms_);
    return begin_ms < tick_until_ms_ || now_ms_ >= begin_ms + calm_ms / 4;
}

bool GapWitness::confirms(const Parent& parent, const Header& header) const {
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    const GapMark claimed = gap_mark_of(parent.hlc, header.hlc, header.execution_rules);
    if (header.execution_rules < feature_version_lease_time || gap_ms_between(parent.hlc, header.hlc) == 0 ||
        claimed == GapMark::skipped) {
        return true;
    }
    if (claimed == GapMark::witnessed) {
        return begin_ms >= std::max(disturbed_ms_, require_skip_until_ms_);
    }
    return !parent.is_timed || begin_ms >= require_skip_until_ms_;
}

// Rejecting a mark that is too weak could leave no mark that a quorum accepts, so the replica only complains.
void GapWitness::accepted(const Parent& parent, const Header& header) {
    if (!parent.is_timed || parent.hlc.wall_ms() < disturbed_ms_ + gap_settle_ms) {
        return;
    }
    const std::uint64_t gap_ms = gap_ms_between(parent.hlc, header.hlc);
    const GapMark claimed = gap_mark_of(parent.hlc, header.hlc, header.execution_rules);
    if (claimed == GapMark::skipped) {
        withheld_ms_ += parent.is_deferred ? gap_ms : std::min(gap_ms, limits::lease_step_ms_max);
    } else if (claimed == GapMark::none && parent.is_deferred) {
        withheld_ms_ += gap_ms - std::min(gap_ms, limits::lease_step_ms_max);
    }
    if (withheld_ms_ > withheld_ms_max) {
        withheld_ms_ = 0;
        complain_until_ms_ = now_ms_ + 2 * withheld_ms_max;  // Long enough to overlap with the others' complaints.
    }
}

}  // namespace loyal::consensus
