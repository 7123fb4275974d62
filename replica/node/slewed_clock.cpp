#include "replica/node/slewed_clock.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace loyal::replica {
namespace {

// The tolerance of has_left(): a saved ClockRecord is out of date once a clock resumed from it would differ from this
// clock by more than this. That takes about a second of slewing.
constexpr std::int64_t left_after_us = 25'000;

std::int64_t by_boot(const ClockRecord& record, std::int64_t boot_us) {
    return record.time_us + (boot_us - record.boot_us);
}
std::int64_t by_wall(const ClockRecord& record, std::int64_t wall_us) {
    return record.time_us + (wall_us - record.wall_us);
}

}  // namespace

// The downtime between two processes is treated as one long interval between readings. Within the same boot, it is
// measured by the boot clock, which cannot be set. After a reboot, only the wall clock is available.
SlewedClock::SlewedClock(ClockSource source, const std::optional<ClockRecord>& before)
    : source_(std::move(source)),
      last_boot_us_(source_.boot_us()),
      last_wall_us_(source_.wall_us()),
      time_us_(last_wall_us_) {
    if (before) {
        // `same_run` means the same system boot, not the same process: the two boot clock readings are comparable.
        const bool same_run = !before->boot.empty() && before->boot == source_.boot && before->boot_us <= last_boot_us_;
        time_us_ = same_run ? by_boot(*before, last_boot_us_) : by_wall(*before, last_wall_us_);
        slew(same_run ? last_boot_us_ - before->boot_us : std::max<std::int64_t>(0, last_wall_us_ - before->wall_us));
    }
    time_us_ = std::max<std::int64_t>(0, time_us_);
}

void SlewedClock::slew(std::int64_t elapsed_us) {
    error_us_ = last_wall_us_ - time_us_;
    const std::int64_t most_us = ignores_wall_ ? 0 : elapsed_us / slew_divisor;
    time_us_ += std::clamp(error_us_, -most_us, most_us);
}

std::uint64_t SlewedClock::now_us() {
    const std::int64_t boot = source_.boot_us();
    const std::int64_t elapsed = std::max<std::int64_t>(0, boot - last_boot_us_);
    last_boot_us_ = std::max(last_boot_us_, boot);
    last_wall_us_ = source_.wall_us();
    time_us_ += elapsed;
    slew(elapsed);
    return static_cast<std::uint64_t>(time_us_);
}

// The wall clock is read before now_us() reads the boot clock, so a pause between the two leaves this clock behind the
// wall clock. In the opposite order, the pause would be counted twice and put this clock ahead.
std::int64_t SlewedClock::step() {
    const std::int64_t wall_us = source_.wall_us();
    const std::int64_t moved_us = std::max<std::int64_t>(0, wall_us) - static_cast<std::int64_t>(now_us());
    time_us_ += moved_us;
    error_us_ -= moved_us;
    return moved_us;
}

// A record is out of date if it is from another boot, or if resuming from it by either system clock would be too far
// off.
bool SlewedClock::has_left(const ClockRecord& record) const {
    return record.boot != source_.boot || std::abs(by_boot(record, last_boot_us_) - time_us_) > left_after_us ||
           std::abs(by_wall(record, last_wall_us_) - time_us_) > left_after_us;
}

std::int64_t time_ahead_us(std::uint64_t newest_block_ms, const ClockRecord& clock, bool is_clock_off) {
    const std::int64_t newest_us = static_cast<std::int64_t>(newest_block_ms) * 1'000;
    const std::int64_t time_us = is_clock_off ? newest_us : std::max(newest_us, clock.time_us);
    return std::max<std::int64_t>(0, time_us - clock.wall_us);
}

}  // namespace loyal::replica
