#include "consensus/core/leases/gap_witness.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace loyal::consensus {
namespace {

// Replicas see the same clock step at different times, so a primary keeps skipping gaps for longer than voters require.
constexpr std::uint64_t gap_settle_ms = limits::lease_margin_ms + 1'200;
constexpr std::uint64_t withheld_ms_max = 5'000;
// A clock that slews forward gains this much in 10 s, which the lease margin covers until it is skipped (H5).
constexpr std::uint64_t gain_installment_ms = 200;

}  // namespace

void GapWitness::clock(std::uint64_t wall_ms) {
    if (wall_ms < now_ms_) {  // Times from before a step back must not stay in the future.
        const auto move_back = [by = now_ms_ - wall_ms](std::uint64_t& time) { time -= std::min(time, by); };
        std::ranges::for_each(reports_, move_back, &Report::arrived_ms);
        std::ranges::for_each(reports_, move_back, &Report::ended_gap_ms);
        for (std::uint64_t* time : {&ticked_ms_, &disturbed_ms_, &jumped_ms_, &require_skip_until_ms_, &skip_until_ms_,
                                    &tick_requested_ms_, &gained_at_ms_, &complain_until_ms_}) {
            move_back(*time);
        }
        if (waits_since_ms_) {
            move_back(*waits_since_ms_);
        }
    }
    now_ms_ = wall_ms;
    if (now_ms_ > ticked_ms_ + limits::interruption_ms_max) {  // The process has just started, or it was paused.
        disturbed_ms_ = jumped_ms_ = now_ms_;
    }
    if (std::exchange(is_stepping_, false)) {
        disturbed_ms_ = now_ms_;
        // Without the margin, a primary could move a part of each step into the neighboring gaps (H2).
        require_skip_until_ms_ = now_ms_ + limits::lease_margin_ms;
        skip_until_ms_ = now_ms_ + gap_settle_ms;
    }
}

void GapWitness::clock_gained(std::uint64_t gained_us) {
    gained_at_ms_ = now_ms_;
    gained_us_ += gained_us;
    if (gained_us_ >= gain_installment_ms * 1'000) {
        to_skip_ms_ = std::min(to_skip_ms_ + std::exchange(gained_us_, 0) / 1'000, limits::lease_margin_ms);
    }
}

// A peer that saw an outage cannot witness the current gap, so the gap should end while the others still can. A faulty
// peer can report outages all the time, so each peer has that effect only rarely.
void GapWitness::peer_was_calm(ReplicaIndex peer, std::uint64_t since_ms, std::uint64_t until_ms) {
    if (peer.value >= reports_.size() || peer == self_) {
        return;
    }
    Report& report = reports_[peer.value];
    const bool is_news = since_ms > std::max(report.since_ms, disturbed_ms_ + gap_settle_ms);
    report = {since_ms, until_ms, now_ms_, report.ended_gap_ms};
    if (is_news && now_ms_ >= report.ended_gap_ms + limits::deferred_tick_ms_max) {
        report.ended_gap_ms = now_ms_;
        tick_requested_ms_ = now_ms_ + limits::lease_step_ms_max;
    }
}

std::uint64_t GapWitness::calm_since_ms() const {
    return std::max(disturbed_ms_, require_skip_until_ms_);
}

// A new view can adopt a block that only one correct replica has accepted (V4), so that replica must already know that
// f+1 correct ones saw no outage.
bool GapWitness::is_witnessed(std::uint64_t begin_ms, std::uint64_t end_ms) const {
    const std::uint64_t needed_ms = end_ms - std::min(end_ms, limits::lease_step_ms_max);
    const auto covers = [&](const Report& each) {
        return is_recent(each.arrived_ms) && each.since_ms != 0 && each.since_ms <= begin_ms &&
               each.until_ms >= needed_ms;
    };
    return calm_since_ms() <= begin_ms && std::cmp_greater_equal(1 + std::ranges::count_if(reports_, covers), quorum_);
}

void GapWitness::tick(bool waits, bool has_requests) {
    ticked_ms_ = now_ms_;
    if (waits) {
        waits_since_ms_ = waits_since_ms_.value_or(now_ms_);
    } else if (!has_requests) {  // A new view restarts the timers of the requests, but their clients keep waiting.
        waits_since_ms_.reset();
    }
    const auto arrived_recently = [this](const Report& each) { return is_recent(each.arrived_ms); };
    if (std::cmp_less(1 + std::ranges::count_if(reports_, arrived_recently), quorum_) ||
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
    if (now_ms_ > begin_ms + limits::lease_step_ms_max && parent.is_deferred) {
        return is_witnessed(begin_ms, now_ms_) ? GapMark::witnessed : GapMark::none;
    }
    // A short retention period has long gaps that cannot end early. If all of them were skipped, it would never elapse.
    const bool is_short = now_ms_ <= begin_ms + limits::lease_step_ms_max;
    const bool skips = is_short ? to_skip_ms_ > 0 : to_skip_ms_ >= limits::lease_margin_ms;
    return skips && parent.is_timed ? GapMark::skipped : GapMark::none;
}

void GapWitness::proposed(const Parent& parent, const Header& header) {
    if (!parent.is_timed) {
        to_skip_ms_ = 0;
    } else if (gap_mark_of(parent.hlc, header.hlc, header.execution_rules) == GapMark::skipped) {
        to_skip_ms_ -= std::min(to_skip_ms_, gap_ms_between(parent.hlc, header.hlc));
    }
}

// Gaps grow gradually after an outage, so that recurring outages discard only a small part of the time between them.
bool GapWitness::wants_tick(const Parent& parent) const {
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    const std::uint64_t calm_ms_min = 4 * (now_ms_ - std::min(now_ms_, begin_ms));
    return parent.is_deferred && (begin_ms < tick_requested_ms_ || to_skip_ms_ > 0 ||
                                  !is_witnessed(begin_ms - std::min(begin_ms, calm_ms_min), now_ms_));
}

bool GapWitness::confirms(const Parent& parent, const Header& header) const {
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    const GapMark claimed = gap_mark_of(parent.hlc, header.hlc, header.execution_rules);
    if (header.execution_rules < feature_version_lease_time || gap_ms_between(parent.hlc, header.hlc) == 0 ||
        claimed == GapMark::skipped) {
        return true;
    }
    if (claimed == GapMark::witnessed) {
        return is_witnessed(begin_ms, header.hlc.wall_ms());
    }
    return !parent.is_timed || begin_ms >= require_skip_until_ms_;
}

// Rejecting a mark that is too weak could leave no mark that a quorum accepts, so the replica only complains.
void GapWitness::accepted(const Parent& parent, const Header& header) {
    proposed(parent, header);
    const std::uint64_t begin_ms = parent.hlc.wall_ms();
    if (!parent.is_timed || begin_ms < std::max(disturbed_ms_, gained_at_ms_) + gap_settle_ms) {
        return;
    }
    const std::uint64_t gap_ms = gap_ms_between(parent.hlc, header.hlc);
    const GapMark claimed = gap_mark_of(parent.hlc, header.hlc, header.execution_rules);
    if (claimed == GapMark::skipped) {
        withheld_ms_ += parent.is_deferred ? gap_ms : std::min(gap_ms, limits::lease_step_ms_max);
    } else if (claimed == GapMark::none && parent.is_deferred) {
        // A correct primary can lose one gap to an outage of other replicas, and then shortens its gaps.
        const std::uint64_t lost_ms = gap_ms - std::min(gap_ms, limits::lease_step_ms_max);
        const bool is_excused = !is_witnessed(begin_ms, header.hlc.wall_ms());
        withheld_ms_ += is_excused ? std::min(lost_ms, limits::lease_step_ms_max) : lost_ms;
    }
    if (withheld_ms_ > withheld_ms_max) {
        withheld_ms_ = 0;
        complain_until_ms_ = now_ms_ + 2 * withheld_ms_max;  // Long enough to overlap with the others' complaints.
    }
}

}  // namespace loyal::consensus
