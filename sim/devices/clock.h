// SimClock: one replica's simulated wall clock. Normally it has a small offset and drift, within the clock skew that
// the protocol assumes (rule H2). An injected fault can make it jump, run at a wrong rate or freeze, and so exceed that
// bound until the fault is cleared.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "faults/fault.h"
#include "sim/devices/scheduler.h"

namespace loyal::sim {

class SimClock {
 public:
    // The wall-clock time at which a run starts, in ms since 1970. The date is arbitrary.
    static constexpr std::int64_t epoch_ms = 1'750'000'000'000;

    SimClock() = default;
    SimClock(std::int64_t offset_ms, std::int64_t drift_ppm)
        : offset_ms_(offset_ms), usual_drift_ppm_(drift_ppm), drift_ppm_(drift_ppm) {}

    [[nodiscard]] std::uint64_t wall_us(TimeUs now) const {
        const std::int64_t shown = frozen_us_.value_or(running_us(now));
        return static_cast<std::uint64_t>((epoch_ms + offset_ms_ + jump_ms_) * 1'000 + shown);
    }
    [[nodiscard]] std::uint64_t wall_ms(TimeUs now) const { return wall_us(now) / 1'000; }
    // Injected faults do not affect the monotonic clock.
    [[nodiscard]] std::uint64_t monotonic_us(TimeUs now) const {
        const auto true_us = static_cast<std::int64_t>(now);
        return static_cast<std::uint64_t>(true_us +
                                          true_us * std::clamp<std::int64_t>(usual_drift_ppm_, -100, 100) / 1'000'000);
    }

    [[nodiscard]] bool is_faulty() const { return jump_ms_ != 0 || frozen_us_ || drift_ppm_ != usual_drift_ppm_; }

    // Injects a clock fault. An injected offset or drift is added to the clock's normal offset or drift.
    void set(const faults::Clock& fault, TimeUs now) {
        switch (fault.kind) {
            case faults::Clock::Kind::offset: jump_ms_ = fault.value; break;
            case faults::Clock::Kind::drift: set_rate(usual_drift_ppm_ + fault.value, now); break;
            case faults::Clock::Kind::jump: jump_ms_ += fault.value; break;
            case faults::Clock::Kind::freeze: frozen_us_ = running_us(now); break;
        }
    }
    // Clears all faults, so that the clock shows the time that it would have shown without them.
    void mend() {
        jump_ms_ = 0;
        frozen_us_.reset();
        drift_ppm_ = usual_drift_ppm_;
        rate_since_ = 0;
        before_us_ = 0;
    }

 private:
    [[nodiscard]] std::int64_t running_us(TimeUs now) const {
        const auto elapsed_us = static_cast<std::int64_t>(now - rate_since_);
        return before_us_ + elapsed_us + elapsed_us * drift_ppm_ / 1'000'000;
    }
    void set_rate(std::int64_t ppm, TimeUs now) {
        before_us_ = running_us(now);
        rate_since_ = now;
        drift_ppm_ = ppm;
    }

    std::int64_t offset_ms_ = 0;
    std::int64_t usual_drift_ppm_ = 0;
    std::int64_t drift_ppm_ = 0;
    std::int64_t jump_ms_ = 0;
    TimeUs rate_since_ = 0;
    // Time that had elapsed on this clock, in microseconds, when its speed was last changed. Later readings add the
    // time since then, measured at the new speed. The clock's offset and injected jumps are added separately.
    std::int64_t before_us_ = 0;
    std::optional<std::int64_t> frozen_us_;
};

}  // namespace loyal::sim
