#include "replica/learner_status.h"

#include <algorithm>
#include <cstdlib>

#include "replica/operations/disk_watchdog.h"

namespace loyal::replica {
namespace {

using config::LearnerReason;

std::optional<LearnerStatus> learner_disk_problem(const Report& report) {
    if (report.state.missing_bytes > 0) {
        return LearnerStatus{LearnerReason::disk_space, progress_text(report.state)};
    }
    if (report.log_waits || (!report.executes && report.alarms.contains("disk_full"))) {
        return LearnerStatus{LearnerReason::disk_space};
    }
    if (const auto& call = report.long_disk_call;
        call && call->is_pending && call->target != DiskCall::Target::audit_log) {
        return LearnerStatus{LearnerReason::slow_disk, long_call_text(*call)};
    }
    return std::nullopt;
}

// The learner's own settings are at fault only if so many members differ that the others are not a quorum.
std::optional<LearnerStatus> learner_peer_problem(const Report& report) {
    std::size_t reachable = 0, differing = 0;
    std::string missing;
    for (std::size_t i = 0; i < report.peers.statuses.size(); ++i) {
        const PeerStatus& peer = report.peers.statuses[i];
        if (!peer.refused.empty() && ++differing > report.replicas - report.quorum) {
            return LearnerStatus{LearnerReason::settings, peer.refused};
        }
        if (peer.silent || !peer.refused.empty()) {
            missing += (missing.empty() ? "missing: " : ", ") + report.label_of(i);
        } else {
            ++reachable;
        }
    }
    return reachable < report.quorum ? std::optional(LearnerStatus{LearnerReason::peer_port, missing}) : std::nullopt;
}

LearnerStatus learner_transfer(const KeeperStatus& transfer) {
    if (!transfer.error.empty()) {
        return {LearnerReason::transfer_failed, transfer.error};
    }
    if (!transfer.transferring || transfer.has_no_source || transfer.phase == TransferPhase::waiting) {
        return {LearnerReason::no_checkpoint};
    }
    return {LearnerReason::copying, progress_text(transfer)};
}

}  // namespace

bool has_wrong_clock(const ClockView& clock, const consensus::Timers& timers) {
    return clock.outside_by_us > static_cast<std::int64_t>(timers.precision_ms) * 1'000 / 2;
}

LearnerStatus learner_status(const Report& report) {
    if (report.core.halted) {
        return {LearnerReason::halted, report.core.halt_reason};
    }
    for (const auto check : {learner_disk_problem, learner_peer_problem}) {
        if (const std::optional<LearnerStatus> problem = check(report)) {
            return *problem;
        }
    }
    if (has_wrong_clock(report.clock, report.timers)) {
        return {LearnerReason::clock, "about " +
                                          std::to_string((std::abs(report.clock.offset_us) + 500'000) / 1'000'000) +
                                          (report.clock.offset_us > 0 ? " s ahead" : " s behind")};
    }
    if (!report.core.state_lost.empty()) {
        return learner_transfer(report.state);
    }
    const bool is_added = report.change && report.change->includes_self;
    if (is_far_behind(report) || (lag_of(report) > 0 && (!is_added || !report.executes))) {
        return {LearnerReason::replaying, std::to_string(lag_of(report)) + " blocks left"};
    }
    if (!is_added) {
        return {LearnerReason::not_added};
    }
    if (!std::ranges::contains(report.change->waits_for, report.id)) {
        return {LearnerReason::ready};
    }
    return {report.change->problem.empty() ? LearnerReason::confirming : LearnerReason::address,
            report.change->problem};
}

std::string cause_of(const LearnerStatus& status) {
    return std::string(config::describe(status.reason).cause) +
           (status.detail.empty() ? "" : " (" + status.detail + ")");
}

}  // namespace loyal::replica
