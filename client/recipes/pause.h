// How recipes wait.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

#include "client/session_types.h"

namespace loyal::client {

// False: it was stopped.
inline bool pause_for(std::chrono::nanoseconds time, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
    return !stop.stop_requested();
}

// Of a wait for others, which has no time-out unless it is given one.
[[nodiscard]] inline std::chrono::steady_clock::time_point end_of_wait(const CallOptions& call) {
    constexpr std::uint64_t century_ms = std::uint64_t{100} * 365 * 86'400'000;
    return std::chrono::steady_clock::now() +
           std::chrono::milliseconds(call.timeout_ms == 0 ? century_ms : std::min(call.timeout_ms, century_ms));
}

}  // namespace loyal::client
