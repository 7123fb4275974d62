#include "replica/clock_monitor.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstdlib>
#include <string>

namespace loyal::replica {
namespace {

constexpr std::int64_t clock_alarm_us = 1'000'000;
constexpr std::chrono::seconds compare_clocks_every{1};

}  // namespace

void ClockMonitor::executed(const kvstore::ExecutedBlock& block) {
    if (node_.state().is_clocks_time(block)) {
        steps_.moved(clock_.merge(block.hlc.wall_ms(), precision_ms_));
    }
}

void ClockMonitor::step() {
    const std::int64_t by_us = clock_.step();
    steps_.moved(by_us);
    spdlog::warn("event=clock_stepped by_ms={}", by_us / 1'000);
    save();
}

void ClockMonitor::poll() {
    const auto now = std::chrono::steady_clock::now();
    const std::int64_t behind_us = clock_.behind_wall_us();
    const auto now_us = std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count();
    if (const auto step_us = steps_.observe(behind_us, static_cast<std::uint64_t>(now_us))) {
        spdlog::warn("event=clock_step by_ms={}", *step_us / 1'000);
    }
    if (behind_us > clock_alarm_us || behind_us < -clock_alarm_us) {
        const char* const next =
            node_.clock_step() == ClockStep::on_command
                ? ", and a quorum of wall clocks agrees with it: if that time is correct, run `loyal step-clocks`"
                : ", which is slewing toward it at 20 ms per second";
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
    const std::int64_t ahead_us = cluster_ahead_us();
    alarms_.raise("time_ahead", ahead_us > clock_alarm_us,
                  "the cluster's time is " + std::to_string(ahead_us / 1'000'000) +
                      " s ahead of this machine's clock, which is expected after fast clocks were corrected; writes "
                      "continue, but their timestamps stay ahead until the clocks catch up");
    const std::string precision = std::to_string(precision_ms_) + " ms";
    // If the wall clocks agree, time synchronization works, and some replicas have not followed their wall clocks yet.
    const char* const step_remedy = behind_us >= -clock_alarm_us && node_.is_system_clock_confirmed()
                                        ? "a quorum of wall clocks agrees with this machine's; if replicas stay behind "
                                          "their wall clocks, run `loyal step-clocks`"
                                        : nullptr;
    alarms_.raise(
        "clock", is_clock_off(),
        "this replica's clock differs from the other replicas' clocks by more than half of precision_ms (" + precision +
            "): " +
            (step_remedy != nullptr ? step_remedy
                                    : "fix time synchronization (NTP) on this machine, then restart the replica"));
    alarms_.raise("clocks", verdict == ClockVerdict::scattered,
                  "the replicas' clocks differ by more than precision_ms (" + precision + "): " +
                      (step_remedy != nullptr ? step_remedy : "check time synchronization (NTP) on all machines"));
}

// The threshold is half of PRECISION; at the full PRECISION, this replica's proposals would be rejected (H2). If no
// majority agrees, it is enough that w peers agree with the local wall clock, because one of them is correct.
bool ClockMonitor::is_clock_off() const {
    const std::int64_t off_us = static_cast<std::int64_t>(precision_ms_) * 1'000 / 2;
    const ClockView view = node_.clock_view();
    if (view.verdict != ClockVerdict::scattered) {
        return view.outside_by_us > off_us;
    }
    const std::int64_t wall_us = clock_.slewed().behind_wall_us();
    const auto with_wall = std::count_if(view.peers.begin(), view.peers.end(), [&](const auto& peer) {
        return peer && std::abs(peer->offset_us - wall_us) <= off_us;
    });
    return std::abs(wall_us) > 2 * off_us && static_cast<std::size_t>(with_wall) >= node_.state().quorum.w;
}

std::int64_t ClockMonitor::cluster_ahead_us() const {
    return time_ahead_us(node_.state().executed_hlc.wall_ms(), clock_.slewed().record(), is_clock_off());
}

// The next process resumes this clock, unless the peers' clocks show that it is wrong. In that case the record is
// deleted, so that correcting the wall clock and restarting fixes it.
void ClockMonitor::save() {
    const SlewedClock& clock = clock_.slewed();
    if (is_clock_off()) {
        saved_.reset();
    } else if (!saved_ || clock.has_left(*saved_)) {
        saved_ = clock.record();
    } else {
        return;
    }
    file_.keep(saved_);
}

void ClockMonitor::add_to(Report& report) const {
    report.clock_behind_wall_s = static_cast<double>(clock_.behind_wall_us()) * 1e-6;
    report.clock_steps = steps_.count();
    report.time_ahead_s = static_cast<double>(cluster_ahead_us()) * 1e-6;
    report.clock = node_.clock_view();
}

}  // namespace loyal::replica
