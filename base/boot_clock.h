// A monotonic clock that keeps running while the machine is suspended, unlike std::chrono::steady_clock.
#pragma once

#include <ctime>
#include <thread>  // For the clock types of std::chrono, without the time that <chrono> takes to compile.

namespace loyal {

struct BootClock {
    using duration = std::chrono::nanoseconds;              // NOLINT(readability-identifier-naming): a standard name
    using time_point = std::chrono::time_point<BootClock>;  // NOLINT(readability-identifier-naming): a standard name

    [[nodiscard]] static time_point now() noexcept {
        timespec now{};
        ::clock_gettime(CLOCK_BOOTTIME, &now);
        return time_point(std::chrono::seconds(now.tv_sec) + duration(now.tv_nsec));
    }
};

}  // namespace loyal
