// Helpers for the cancelable waits in client/recipes/.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

#include "client/session_types.h"

namespace loyal::client {

// Sleeps for `time`, or until a stop is requested. Returns false if a stop was requested.
inline bool pause_for(std::chrono::nanoseconds time, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
    return !stop.stop_requested();
}

// Returns the deadline for a wait that depends on other clients, such as waiting for a lock to be released or for a
// watched key to change. If `call` has no timeout, the deadline is effectively infinite.
[[nodiscard]] inline std::chrono::steady_clock::time_point end_of_wait(const CallOptions& call) {
    constexpr std::uint64_t century_ms = std::uint64_t{100} * 365 * 86'400'000;
    return std::chrono::steady_clock::now() +
           std::chrono::milliseconds(call.timeout_ms == 0 ? century_ms : std::min(call.timeout_ms, century_ms));
}

// Returns true if `status` comes from a closed Client, which has no session and therefore reports no ID.
[[nodiscard]] inline bool is_closed(const SessionStatus& status) {
    return status.client == consensus::ClientId{};
}

}  // namespace loyal::client
