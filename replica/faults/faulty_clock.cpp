#include "replica/faults/faulty_clock.h"

#include <algorithm>
#include <utility>

namespace loyal::replica {

FaultyClock::FaultyClock(ClockSource source, const std::optional<ClockRecord>& before)
    : source_(std::move(source)),
      slewed_(ClockSource{source_.boot_us, [this] { return source_.wall_us() + jumped_us_; }, source_.boot}, before) {}

std::uint64_t FaultyClock::now_us() {
    const std::uint64_t right_us = slewed_.now_us();
    if (!faulty_) {
        return right_us;
    }
    if (frozen_us_) {
        return *frozen_us_;
    }
    return static_cast<std::uint64_t>(
        std::max<std::int64_t>(0, static_cast<std::int64_t>(right_us) + offset_us_ + drifted_us()));
}

std::int64_t FaultyClock::drifted_us() const {
    const std::int64_t elapsed_us = std::max<std::int64_t>(0, source_.boot_us() - drift_from_us_);
    return drifted_before_us_ + elapsed_us / 1'000'000 * drift_ppm_ + elapsed_us % 1'000'000 * drift_ppm_ / 1'000'000;
}

void FaultyClock::set_drift(std::int64_t ppm) {
    drifted_before_us_ = drift_ppm_ == 0 ? drifted_before_us_ : drifted_us();
    drift_ppm_ = ppm;
    drift_from_us_ = source_.boot_us();
}

void FaultyClock::set(const faults::Clock& fault) {
    using Kind = faults::Clock::Kind;
    switch (fault.kind) {
        case Kind::offset: offset_us_ = fault.value * 1'000; break;
        case Kind::drift: set_drift(fault.value); break;
        case Kind::jump: jumped_us_ += fault.value * 1'000; break;
        case Kind::freeze: frozen_us_ = now_us(); break;
    }
    faulty_ = true;
}

void FaultyClock::mend() {
    offset_us_ = drift_ppm_ = drifted_before_us_ = jumped_us_ = 0;
    frozen_us_.reset();
    faulty_ = false;
}

std::string FaultyClock::in_force() const {
    using Kind = faults::Clock::Kind;
    std::string text;
    const auto add = [&text](Kind kind, std::int64_t value) { text += " " + to_string(faults::Clock{kind, value}); };
    if (offset_us_ != 0) {
        add(Kind::offset, offset_us_ / 1'000);
    }
    if (drift_ppm_ != 0) {
        add(Kind::drift, drift_ppm_);
    }
    if (jumped_us_ != 0) {
        add(Kind::jump, jumped_us_ / 1'000);
    }
    if (frozen_us_) {
        add(Kind::freeze, 0);
    }
    return text.empty() ? text : "clock" + text;
}

}  // namespace loyal::replica
