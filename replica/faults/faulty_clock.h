// FaultyClock wraps the replica's SlewedClock to inject clock faults in experiments (the `clock` faults of
// faults/fault.h). Without a fault it behaves exactly like SlewedClock. The faults are:
// - offset, drift, freeze: the replica's time is immediately off by a fixed amount, runs fast or slow, or stands still,
//   as on a machine without a time service.
// - jump: the wall clock appears to have been stepped by an operator. This raises the alarm `clock_step`, and the
//   replica's time follows if a quorum jumps alike (rules H4 and H6).
//
// mend() clears all faults, and undoes any jump of the wall clock.
//
// Single-threaded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "faults/fault.h"
#include "replica/node/slewed_clock.h"

namespace loyal::replica {

class FaultyClock {
 public:
    explicit FaultyClock(ClockSource source, const std::optional<ClockRecord>& before = std::nullopt);
    // Not copyable, because the wrapped clock holds a pointer to this object.
    FaultyClock(const FaultyClock&) = delete;
    FaultyClock& operator=(const FaultyClock&) = delete;

    // Returns the time in milliseconds since the Unix epoch, including any injected fault.
    [[nodiscard]] std::uint64_t now_ms() { return now_us() / 1'000; }
    [[nodiscard]] std::uint64_t now_us();
    // Returns how far the wall clock was ahead of the replica's gradually adjusted clock at the last reading.
    [[nodiscard]] std::int64_t behind_wall_us() const { return slewed_.behind_wall_us(); }
    void ignore_wall(bool is_ignored) { slewed_.ignore_wall(is_ignored); }
    std::int64_t step() { return slewed_.step(); }
    [[nodiscard]] const SlewedClock& slewed() const { return slewed_; }

    // Applies a clock fault. A new offset or drift replaces the previous one, whereas jumps accumulate.
    void set(const faults::Clock& fault);
    void mend();
    // Returns the active faults as text, for example "clock offset=-5000ms drift=200ppm", or an empty string if there
    // are none.
    [[nodiscard]] std::string in_force() const;

 private:
    [[nodiscard]] std::int64_t drifted_us() const;
    void set_drift(std::int64_t ppm);

    ClockSource source_;
    std::int64_t jumped_us_ = 0;  // Sum of the injected wall clock jumps.
    SlewedClock slewed_;
    bool faulty_ = false;
    std::int64_t offset_us_ = 0;
    std::int64_t drift_ppm_ = 0;
    std::int64_t drift_from_us_ = 0;  // Time since boot, in microseconds, at which the current drift rate was injected.
    // Total clock error, in microseconds, that built up before the injected drift rate was last changed.
    std::int64_t drifted_before_us_ = 0;
    std::optional<std::uint64_t> frozen_us_;
};

}  // namespace loyal::replica
