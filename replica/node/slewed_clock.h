// SlewedClock supplies the physical time for block timestamps (the hybrid logical clock). It follows the wall clock
// smoothly, so setting the wall clock by an hour neither freezes the cluster's time nor makes it jump. It starts from
// the wall clock, advances with CLOCK_BOOTTIME, and corrects any difference from the wall clock by at most 20 ms per
// second (slewing; protocol rule H4). It jumps or goes back only through step().
//
// A restarted process resumes the clock from a saved ClockRecord. Otherwise it would adopt a stepped wall clock
// immediately and disagree with its peers, which are still slewing. Single-threaded.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace loyal::replica {

// The system clocks that SlewedClock reads, in microseconds. Tests substitute their own.
struct ClockSource {
    std::function<std::int64_t()> boot_us;  // Time since boot. It includes suspension and never jumps.
    std::function<std::int64_t()> wall_us;  // Wall-clock time, which may jump.
    // ID of the current system boot, which tells whether two time-since-boot readings are comparable. Empty if unknown.
    std::string boot = {};
};

// A reading of a SlewedClock (`time_us`) together with the system clocks at the same moment. It is saved so that the
// next process can resume the clock.
struct ClockRecord {
    std::string boot;
    std::int64_t boot_us = 0, wall_us = 0;
    std::int64_t time_us = 0;
    friend bool operator==(const ClockRecord&, const ClockRecord&) = default;
};

class SlewedClock {
 public:
    // The clock is corrected toward the wall clock by at most 1/50 of the elapsed time, or 20 ms per second.
    static constexpr std::int64_t slew_divisor = 50;

    explicit SlewedClock(ClockSource source, const std::optional<ClockRecord>& before = std::nullopt);

    // Returns the current time in milliseconds since the Unix epoch.
    [[nodiscard]] std::uint64_t now_ms() { return now_us() / 1'000; }
    [[nodiscard]] std::uint64_t now_us();
    // Returns how far the wall clock was ahead of this clock at the last reading.
    [[nodiscard]] std::int64_t behind_wall_us() const { return error_us_; }

    // Sets this clock to the wall clock (protocol rule H6). Returns how far it moved forward, in microseconds.
    std::int64_t step();
    // While the wall clock is ignored, this clock does not slew.
    void ignore_wall(bool is_ignored) { ignores_wall_ = is_ignored; }

    // Returns the record of the last clock reading, for saving to disk.
    [[nodiscard]] ClockRecord record() const { return {source_.boot, last_boot_us_, last_wall_us_, time_us_}; }
    // Returns true if the saved clock reading `record` is out of date, meaning that a process that resumed its clock
    // from it would show a noticeably different time than this clock.
    [[nodiscard]] bool has_left(const ClockRecord& record) const;

 private:
    void slew(std::int64_t elapsed_us);

    ClockSource source_;
    std::int64_t last_boot_us_;
    std::int64_t last_wall_us_;
    std::int64_t time_us_;
    std::int64_t error_us_ = 0;
    bool ignores_wall_ = false;
};

// Returns how far the cluster's time is ahead of the local wall clock, or 0 if it is not ahead. The cluster's time is
// taken to be the newest block's timestamp or this replica's own `clock`, whichever is later. If `is_clock_off` is
// true, this replica's clock disagrees with the majority, and only the block's timestamp is used.
[[nodiscard]] std::int64_t time_ahead_us(std::uint64_t newest_block_ms, const ClockRecord& clock, bool is_clock_off);

}  // namespace loyal::replica
