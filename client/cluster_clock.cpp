#include "client/cluster_clock.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace loyal::client {

namespace {

constexpr std::uint64_t far_ahead_ms = 30'000;
constexpr std::uint64_t unconfirmed_report_ms_max = 5'000;

}  // namespace

// Lowers each expired report to the current estimate, which leaves the estimate unchanged. A report far above the
// estimate expires if it stays unconfirmed for too long. A block's timestamp also expires as soon as its sender reports
// a much earlier one. The time in a WELCOME does not, because an idle cluster's newest block is older than its clocks.
void ClusterClock::expire_unconfirmed(consensus::ReplicaIndex sender, consensus::Hlc hlc, std::uint64_t now_ms) {
    std::size_t current = 0;
    std::uint64_t lowest_ms = UINT64_MAX, highest_ms = 0;
    for (const Report& report : reports_) {
        current += report.is_current ? 1 : 0;
        lowest_ms = report.given ? std::min(lowest_ms, report.carried_to(now_ms)) : lowest_ms;
        highest_ms = report.given ? std::max(highest_ms, report.carried_to(now_ms)) : highest_ms;
    }
    // With fewer than 2f+1 reports, the estimate may be a Byzantine replica's low time.
    if (current < 2 * w_ - 1 || highest_ms <= lowest_ms + far_ahead_ms) {
        return;
    }
    const std::uint64_t estimate = estimate_ms(now_ms).value_or(highest_ms);
    for (std::size_t i = 0; i < reports_.size(); ++i) {
        Report& report = reports_[i];
        const bool is_retracted =
            i == sender.value && report.wall_ms != welcomed_ms_[i] && hlc.wall_ms() + far_ahead_ms < report.wall_ms;
        if (report.given && report.carried_to(now_ms) > estimate + far_ahead_ms &&
            (is_retracted || now_ms > report.at_ms + unconfirmed_report_ms_max)) {
            report.wall_ms = estimate;
            report.at_ms = now_ms;
        }
    }
}

void ClusterClock::report(consensus::ReplicaIndex replica, consensus::Hlc hlc, std::uint64_t now_ms) {
    if (replica.value >= reports_.size()) {
        return;
    }
    expire_unconfirmed(replica, hlc, now_ms);
    Report& report = reports_[replica.value];
    if (!report.given || hlc.wall_ms() > report.carried_to(now_ms)) {
        report = {true, hlc.wall_ms(), now_ms};
    }
    report.is_current = true;
}

// Discards a report that has run far ahead if the replica's time has not advanced since its previous WELCOME. A WELCOME
// that is merely old, because this process was paused, still shows an advance. Up to `counted_ms_max` does not count as
// an advance, because the HLC counter adds a few milliseconds in a busy cluster whose time stands still.
void ClusterClock::welcomed(consensus::ReplicaIndex replica, consensus::Hlc hlc, std::uint64_t now_ms) {
    constexpr std::uint64_t counted_ms_max = 100;
    if (replica.value >= reports_.size()) {
        return;
    }
    const bool advances = hlc.wall_ms() > std::exchange(welcomed_ms_[replica.value], hlc.wall_ms()) + counted_ms_max;
    if (!advances && reports_[replica.value].carried_to(now_ms) > hlc.wall_ms() + far_ahead_ms) {
        reports_[replica.value] = {};
        agreed_.at_ms = now_ms;  // The confirmed timestamp remains a lower bound.
    }
    report(replica, hlc, now_ms);
}

void ClusterClock::at_least(consensus::Hlc hlc, std::uint64_t now_ms) {
    if (!agreed_.given || hlc.wall_ms() > agreed_.carried_to(now_ms)) {
        agreed_ = {true, hlc.wall_ms(), now_ms};
    }
}

void ClusterClock::restart(consensus::Hlc hlc, std::uint64_t now_ms) {
    std::ranges::fill(reports_, Report{});
    agreed_ = {true, hlc.wall_ms(), now_ms};
}

std::optional<std::uint64_t> ClusterClock::estimate_ms(std::uint64_t now_ms) const {
    std::vector<std::uint64_t> carried;
    carried.reserve(reports_.size());
    for (const Report& report : reports_) {
        if (report.given) {
            carried.push_back(report.carried_to(now_ms));
        }
    }
    std::optional<std::uint64_t> estimate;
    if (carried.size() >= w_) {
        const auto nth = carried.begin() + static_cast<std::ptrdiff_t>(w_ - 1);
        std::ranges::nth_element(carried, nth, std::greater<>());
        estimate = *nth;
    }
    if (agreed_.given) {
        estimate = std::max(estimate.value_or(0), agreed_.carried_to(now_ms));
    }
    return estimate;
}

bool ClusterClock::is_disputed(std::uint64_t now_ms) const {
    constexpr std::uint64_t tolerance_ms = 60'000;
    std::size_t given = 0;
    std::uint64_t highest_ms = 0;
    for (const Report& report : reports_) {
        if (report.is_current) {
            ++given;
            highest_ms = std::max(highest_ms, report.carried_to(now_ms));
        }
    }
    return given < 2 * w_ - 1 && highest_ms > estimate_ms(now_ms).value_or(0) + tolerance_ms;
}

}  // namespace loyal::client
