// WriteGroup: callers whose writes were answered together come back one after the other, from their threads or sockets.
// The first two would take an envelope and a block each, and all others wait for these. So writes wait a moment for as
// many as were just answered. A single caller never waits. Pure.
#pragma once

#include <algorithm>
#include <chrono>

namespace loyal::client {

class WriteGroup {
 public:
    using Time = std::chrono::steady_clock::time_point;

    void answered(Time now) {
        expected_ = (now < until_ ? expected_ : 0) + 1;
        until_ = now + moment + moment_a_caller * std::min(expected_, callers_max);
    }
    void arrived() { expected_ -= expected_ > 0 ? 1 : 0; }
    // For those that have arrived; in the past when nobody is waited for.
    [[nodiscard]] Time leaves_at() const { return expected_ > 0 ? until_ : Time(); }

 private:
    static constexpr std::chrono::microseconds moment{1'000}, moment_a_caller{40};
    static constexpr int callers_max = 128;

    int expected_ = 0;
    Time until_;
};

}  // namespace loyal::client
