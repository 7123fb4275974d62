// Reads the machine's clocks as plain numbers. Injected clock faults do not affect them, so the protocol must not take
// its wall time from here.
#pragma once

#include <chrono>
#include <cstdint>

namespace loyal {

// Returns CLOCK_MONOTONIC in microseconds.
[[nodiscard]] inline std::uint64_t monotonic_us() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::microseconds(1));
}

[[nodiscard]] inline std::uint64_t ms_since(std::chrono::steady_clock::time_point time) {
    return static_cast<std::uint64_t>((std::chrono::steady_clock::now() - time) / std::chrono::milliseconds(1));
}

// Returns the Unix time in milliseconds.
[[nodiscard]] inline std::uint64_t system_clock_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
}

}  // namespace loyal
