#include "sim/view_change_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/connection_estimate.h"
#include "sim/bound_checker.h"

namespace loyal::sim {

ViewChangeChecker::ViewChangeChecker(const Scenario& scenario, const Disturbances& disturbances)
    : disturbances_(disturbances),
      geography_(scenario.geography),
      block_bytes_(scenario.workload.bytes_in_flight()),
      rotation_us_(scenario.core.recovery_rotation_ms * ms),
      recover_lasts_us_(12 * (scenario.core.heartbeat_ms + scenario.core.tick_ms) * ms + disturbances.round_trip_us()),
      deadline_us_(turn_deadline_us(scenario)),
      quorum_(scenario.quorum()),
      is_enforcing_(scenario.checks_view_changes && scenario.traitors.size() <= quorum_.fb) {
    if (deadline_us_) {
        *deadline_us_ -= 2 * scenario.core.tick_ms * ms;  // Replicas count whole ticks.
    }
}

void ViewChangeChecker::sent(consensus::ReplicaIndex from, const consensus::PeerMessage& message, TimeUs now) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        if (from == consensus::primary_of(propose->block->header.view, quorum_.n)) {
            first_proposed_.emplace(propose->block->header.view, now);
        }
        if ((propose->block->header.flags & consensus::flag_end) != 0) {
            rotated_.insert(propose->block->header.view);
        }
    } else if (const auto* begin = std::get_if<consensus::NewView>(&message)) {
        begun_.insert(begin->view);
    } else if (const auto* recover = std::get_if<consensus::Recover>(&message); recover && recover->nonce != 0) {
        primaries_[from].recovers_until = now + recover_lasts_us_;
    }
}

void ViewChangeChecker::requested(consensus::View view, TimeUs now) {
    if (view > requested_.rbegin()->first) {
        requested_.emplace(view, now);
    }
}

// Returns the time that `primary` needs to send a block to all peers and to receive the votes of a quorum.
std::uint64_t ViewChangeChecker::block_ms(const Turn& turn, consensus::ReplicaIndex primary, std::size_t bytes,
                                          bool faulty_vote) const {
    std::vector<std::uint64_t> round_trips;
    for (consensus::ReplicaIndex voter; voter.value < quorum_.n; voter = voter.next()) {
        if (faulty_vote || !disturbances_.is_faulty(voter.value, turn.began, turn.left)) {
            round_trips.push_back(geography_->round_trip_ms(primary.value, voter.value));
        }
    }
    if (round_trips.size() < quorum_.q) {
        return 0;
    }
    const std::uint64_t rate = geography_->bytes_per_s(primary.value);
    return nth_smallest(round_trips, quorum_.q) + (rate == 0 ? 0 : bytes * (quorum_.n - 1) * 1'000 / rate);
}

// A primary is clearly more distant if a block takes it more than 1.5 times as long as the (f+1)-th best replica,
// either with or without the votes of the faulty replicas. The block may be the largest one or an empty one.
bool ViewChangeChecker::is_distant(const Turn& turn) const {
    const auto is_slower = [&](std::size_t bytes, bool faulty_vote) {
        std::vector<std::uint64_t> times;
        for (consensus::ReplicaIndex id; id.value < quorum_.n; id = id.next()) {
            times.push_back(block_ms(turn, id, bytes, faulty_vote));
        }
        return 2 * times[turn.primary.value] > 3 * nth_smallest(times, quorum_.f + 1);
    };
    return geography_ && (is_slower(block_bytes_, true) || is_slower(block_bytes_, false) || is_slower(0, true) ||
                          is_slower(0, false));
}

// While a replica sends RECOVER, a view may end once it has lasted for recovery_rotation_ms (A4). So may the views of
// the next two rounds, in which the sender's turns may also be skipped (L4).
bool ViewChangeChecker::is_for_recovery(const Turn& turn, TimeUs now) {
    for (auto& [id, sender] : primaries_) {
        if (sender.recovers_until && *sender.recovers_until >= turn.left) {
            short_below_ = view_.plus(2 * quorum_.n);
            sender.barred_below = std::max(sender.barred_below, view_.plus(quorum_.n));
        }
    }
    return view_ < short_below_ && 10 * (now - turn.began) >= 9 * rotation_us_;
}

// Counts the way in which the current view has ended. Returns false if the view change was needless.
bool ViewChangeChecker::is_justified(const Turn& turn, TimeUs now) {
    Primary& primary = primaries_[turn.primary];
    const bool is_barred = view_ < primary.barred_below &&
                           turn.left - turn.began <= disturbances_.write_us(block_bytes_) + recover_lasts_us_;
    const auto is_full_since = [&](TimeUs since) {
        return rotated_.contains(view_) ||
               (deadline_us_ && begun_.contains(view_) && turn.left >= since + *deadline_us_);
    };
    const bool is_rotated = is_full_since(turn.began);  // The deadline of a turn blames no primary (L5).
    const bool for_recovery = is_for_recovery(turn, now);
    const bool is_faulty = disturbances_.is_faulty(turn.primary.value, turn.began, turn.left);
    const bool is_far = is_distant(turn);
    ++(is_rotated                ? ends_.rotated
       : !begun_.contains(view_) ? ends_.skipped
       : is_faulty               ? ends_.faulty
       : for_recovery            ? ends_.recovery
       : is_far                  ? ends_.distant
                                 : ends_.correct);
    const bool has_failed = is_faulty || disturbances_.explains(turn.began, turn.left);
    // Replicas may start timing a turn as late as its first block (L1), so a view that began idle can outlast the
    // deadline without a full turn.
    const auto proposed = first_proposed_.find(view_);
    const TimeUs timed_from = proposed == first_proposed_.end() ? turn.began : std::max(turn.began, proposed->second);
    if (has_failed && !is_full_since(timed_from) && 10 * (now - turn.began) >= 9 * rotation_us_) {
        // A primary that is replaced just after a commit has had its turn cut short too (L4).
        short_below_ = std::max(short_below_, view_.plus(quorum_.n + 1));
    }
    if (has_failed) {  // After each further failure, 1, 3, 7 and then 15 turns are skipped (L3).
        const std::uint64_t turns = (1U << std::min<std::uint64_t>(primary.failures++, 4)) - 1;
        primary.barred_below = std::max(primary.barred_below, view_.plus(turns * quorum_.n + 1));
    }
    return is_rotated || has_failed || for_recovery || is_far || is_barred;
}

Finding ViewChangeChecker::entered(consensus::View view, TimeUs now) {
    requested(view, now);
    // After a membership change, or with too many Byzantine replicas, the view number can jump too far to be counted.
    constexpr std::uint64_t counted_views_max = 1'000;
    if (!is_enforcing_ && view > view_.plus(counted_views_max)) {
        view_ = view;
    }
    Finding finding;
    for (; view_ < view && !finding; view_ = view_.next()) {
        const Turn turn{consensus::primary_of(view_, quorum_.n), requested_.lower_bound(view_)->second,
                        requested_.upper_bound(view_)->second};
        if (!is_justified(turn, now) && is_enforcing_) {
            is_enforcing_ = false;  // one finding per run
            finding = fmt::format(
                "VIEW CHANGE: correct primary {} of view {} was replaced on a good network, which needlessly "
                "interrupts writes",
                turn.primary.value, view_.value);
        }
    }
    return finding;
}

}  // namespace loyal::sim
