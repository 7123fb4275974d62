#include "sim/bound_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace loyal::sim {

std::optional<TimeUs> turn_deadline_us(const Scenario& scenario) {
    const consensus::Options& core = scenario.core;
    if (scenario.fault_model != consensus::FaultModel::byzantine || core.tenure_ms == 0) {
        return std::nullopt;
    }
    return (core.tenure_ms + std::max(core.tenure_ms / 10, 2 * core.progress_min_ms)) * ms;
}

// The bound assumes a timely network, at most f faulty replicas, and that a correct primary commits its queue within
// 2/3 D. The settings do not limit the queue of a malicious client. After a disturbance, each primary needs a turn that
// fits into D, and a doubled deadline then lasts for another round.
bool BoundChecker::assumptions_hold(const std::vector<Replica>& correct, TimeUs deadline, TimeUs now) {
    const WorkloadShape& w = scenario_.workload;
    std::vector<std::size_t> hosts(correct.size());
    std::ranges::transform(correct, hosts.begin(), &Replica::host);
    const bool has_changed = std::exchange(correct_hosts_, hosts) != hosts;
    const bool is_disturbed = has_changed || disturbances_.ended() == now;
    if (is_disturbed && now > deadline * 2 / 3) {
        doubled_below_ = view_.plus(2 * scenario_.n + 1);
    }
    return !is_disturbed && view_ >= doubled_below_ && !w.greedy && !w.guest_rights &&
           disturbances_.write_us(w.bytes_in_flight()) <= deadline * 2 / 3;
}

// It takes the complaints of f+1 backup replicas to end a view. They have work once a block of the view is committed,
// or once they have had the time to relay a request.
Finding BoundChecker::check_turn(const std::vector<Replica>& backups, TimeUs deadline, TimeUs now) {
    const TimeUs relay_us =
        scenario_.core.order_latency_ms * ms + disturbances_.write_us(scenario_.workload.bytes_in_flight());
    std::size_t working = 0;
    for (const Replica& backup : backups) {
        if (backup.entered == view_ && backup.promised == view_) {
            working += committed_in_ == view_ || std::min(backup.held_us, now - view_since_) > relay_us ? 1 : 0;
        }
    }
    work_since_ = working > scenario_.quorum().f ? std::optional(work_since_.value_or(now)) : std::nullopt;
    const TimeUs lasted = now - work_since_.value_or(now);
    const TimeUs complaints_us =
        scenario_.core.order_latency_ms * ms + 4 * scenario_.core.tick_ms * ms + disturbances_.write_us(0);
    if (lasted <= deadline + complaints_us) {
        return std::nullopt;
    }
    return fmt::format("DELAY: view {} has had work for {} ms, but the deadline of a turn is {} ms", view_.value,
                       lasted / ms, deadline / ms);
}

// Beyond the stated bound, the request needs the time for its relay and its commit, and a planned rotation can abort
// one attempt. A request from before the end of a disturbance also waits for the view that the disturbance has spoiled.
Finding BoundChecker::check_request(const std::vector<Replica>& backups, TimeUs deadline, TimeUs now) const {
    const TimeUs held = backups.empty() ? 0 : std::ranges::min(backups, {}, &Replica::held_us).held_us;
    const TimeUs turn = deadline + scenario_.core.progress_max_ms * ms + disturbances_.write_us(0);
    const TimeUs bound = scenario_.quorum().f * turn + 3 * disturbances_.write_us(scenario_.workload.bytes_in_flight());
    if (held <= bound || now - assumed_since_ <= bound + (disturbances_.ended() ? turn : 0)) {
        return std::nullopt;
    }
    return fmt::format("DELAY: all correct backup replicas have held a request for {} ms, but the bound is {} ms",
                       held / ms, bound / ms);
}

Finding BoundChecker::check(const std::vector<Replica>& correct, TimeUs now) {
    const std::optional<TimeUs> deadline = turn_deadline_us(scenario_);
    if (!deadline || scenario_.is_reconfigurable()) {  // A membership change can alter n and the timers.
        return std::nullopt;
    }
    for (const Replica& replica : correct) {
        if (replica.entered > view_) {
            view_ = replica.entered;
            view_since_ = now;
            work_since_.reset();
        }
    }
    const TimeUs elapsed = now - std::exchange(checked_at_, now);
    if (!assumptions_hold(correct, *deadline, now)) {
        assumed_since_ = now;
        work_since_.reset();
        committed_in_.reset();
        return std::nullopt;
    }
    applied_us_ += elapsed;
    std::vector<Replica> backups = correct;
    std::erase_if(backups,
                  [this](const Replica& each) { return each.host == consensus::primary_of(view_, scenario_.n).value; });
    const Finding finding = check_turn(backups, *deadline, now);
    return finding ? finding : check_request(backups, *deadline, now);
}

}  // namespace loyal::sim
