#include "replica/clock_monitor.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstdlib>
#include <string>

namespace loyal::replica {
namespace {

constexpr std::int64_t clock_alarm_us = 1'000'000;
constexpr std::chrono::seconds compare_clocks_every{1};

const char* what_follows(ClockStep step) {
    switch (step) {
        case ClockStep::on_command:
            return ", and a quorum of wall clocks agrees with it: if that time is correct, run `loyal step-clocks`";
        case ClockStep::automatic: return ", which steps to it once a quorum of wall clocks has agreed for 10 s";
        case ClockStep::needless:
        case ClockStep::unconfirmed: break;
    }
    return ", and no quorum of wall clocks agrees with it: check time synchronization (NTP)";
}

}  // namespace

void ClockMonitor::step() {
    const std::int64_t by_us = clock_.step();
    steps_.moved(by_us);
    spdlog::warn("event=clock_stepped by_ms={}", by_us / 1'000);
    save();
}

void ClockMonitor::poll() {
    clock_.ignore_wall(node_.clock_step() == ClockStep::unconfirmed);
    const auto now = std::chrono::steady_clock::now();
    const std::int64_t behind_us = clock_.behind_wall_us();
    const auto now_us = std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count();
    if (const auto step_us = steps_.observe(behind_us, static_cast<std::uint64_t>(now_us))) {
        spdlog::warn("event=clock_step by_ms={}", *step_us / 1'000);
    }
    if (behind_us > clock_alarm_us || behind_us < -clock_alarm_us) {
        const char* const next = what_follows(node_.clock_step());
        alarms_.set("clock_step", "the wall clock is " + std::to_string(std::abs(behind_us) / 1'000'000) + " s " +
                                      (behind_us > 0 ? "ahead of" : "behind") + " this replica's clock" + next);
    } else {
        alarms_.clear("clock_step");
    }
    if (now - compared_at_ < compare_clocks_every) {
        return;
    }
    const ClockVerdict verdict = node_.clock_view().verdict;
    if (verdict != ClockVerdict::unknown) {  // Otherwise the first verdict would be reported up to a second late.
        compared_at_ = now;
    }
    save();
    check_cluster_time();
    const std::string precision = std::to_string(precision_ms_) + " ms";
    // If the wall clocks agree, time synchronization works, and some replicas have not followed their wall clocks yet.
    const char* const step_remedy =
        node_.is_system_clock_confirmed()
            ? "a quorum of wall clocks agrees with this machine's; if replicas do not follow "
              "their wall clocks, run `loyal step-clocks`"
            : nullptr;
    alarms_.raise(
        "clock", is_clock_off(),
        "this replica's clock differs from the other replicas' clocks by more than half of precision_ms (" + precision +
            "): " + (step_remedy != nullptr ? step_remedy : "fix time synchronization (NTP) on this machine"));
    alarms_.raise("clocks", verdict == ClockVerdict::scattered,
                  "the replicas' clocks differ by more than precision_ms (" + precision + "): " +
                      (step_remedy != nullptr ? step_remedy : "check time synchronization (NTP) on all machines"));
}

// Timestamps stand still while the newest one is ahead of the replicas' clocks (H1).
void ClockMonitor::check_cluster_time() {
    const std::int64_t ahead_us = cluster_ahead_us();
    const std::string ahead = std::to_string(ahead_us / 1'000'000) + " s";
    const bool stands_still = node_.state().is_behind_timestamps() && !is_clock_off();
    alarms_.raise("time_ahead", ahead_us > clock_alarm_us,
                  "the cluster's time is " + ahead + " ahead of this machine's clock" +
                      (stands_still ? " and stands still; writes continue, but" : "; if that clock is correct,") +
                      " erasures and the end of the retention will be up to " + ahead + " late");
}

// The threshold is half of PRECISION; at the full PRECISION, this replica's proposals would be rejected (H2).
bool ClockMonitor::is_clock_off() const {
    return node_.clock_view().outside_by_us > static_cast<std::int64_t>(precision_ms_) * 1'000 / 2;
}

std::int64_t ClockMonitor::cluster_ahead_us() const {
    return time_ahead_us(node_.state().executed_hlc.wall_ms(), clock_.slewed().record(), is_clock_off());
}

// Only a member has peers to stay in step with.
void ClockMonitor::save() {
    const SlewedClock& clock = clock_.slewed();
    if (!node_.state().is_non_voter() && (!saved_ || clock.has_left(*saved_))) {
        saved_ = clock.record();
        file_.keep(*saved_);
    }
}

void ClockMonitor::add_to(Report& report) const {
    report.clock_behind_wall_s = static_cast<double>(clock_.behind_wall_us()) * 1e-6;
    report.clock_steps = steps_.count();
    report.time_ahead_s = static_cast<double>(cluster_ahead_us()) * 1e-6;
    report.clock = node_.clock_view();
}

}  // namespace loyal::replica
