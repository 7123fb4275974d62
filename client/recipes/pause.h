// Helpers for the cancelable waits in client/recipes/.
#pragma once

#include <chrono>
#include <future>
#include <mutex>

#include "base/sync/condition_variable.h"
#include "client/api/call_options.h"
#include "client/loop/host_program.h"

namespace loyal::client {

// Sleeps for `time`, or until a stop is requested. Returns false if a stop was requested.
inline bool pause_for(std::chrono::nanoseconds time, const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    StoppableConditionVariable().wait_for(lock, stop, time, [] { return false; });
    return !stop.stop_requested();
}

// Calls `start` with a completion callback, and returns the value that the callback receives.
template <class T>
[[nodiscard]] T wait_for_callback(Client& client, const auto& start) {
    assert_may_block(client);
    const auto promise = std::make_shared<std::promise<T>>();
    start([promise](T value) { promise->set_value(std::move(value)); });
    return promise->get_future().get();
}

// Returns the deadline for a wait that depends on other clients, such as waiting for a lock to be released or for a
// watched key to change. If `call` has no timeout, the deadline is effectively infinite.
[[nodiscard]] inline std::chrono::steady_clock::time_point end_of_wait(const CallOptions& call) {
    constexpr std::uint64_t century_ms = std::uint64_t{100} * 365 * 86'400'000;
    return std::chrono::steady_clock::now() +
           std::chrono::milliseconds(std::min(call.timeout_ms.or_else(century_ms), century_ms));
}

}  // namespace loyal::client
