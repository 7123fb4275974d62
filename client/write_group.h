// WriteGroup briefly delays writes so that concurrent callers share one request batch (envelope). It does no I/O and
// reads no clock.
//
// When a batch completes, its callers submit their next writes at slightly different times. Without a delay, the first
// two writes would each be sent alone. All others would then have to wait, because a local network gets only two at a
// time.
//
// After N writes complete, the client therefore holds new writes back until N of them have arrived, but for at most a
// few milliseconds. A single caller never waits.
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
    // Returns the time at which to send the writes that are being held back. If the client expects no more writes for
    // this batch, the time is in the past, which means "send now".
    [[nodiscard]] Time leaves_at() const { return expected_ > 0 ? until_ : Time(); }

 private:
    static constexpr std::chrono::microseconds moment{1'000}, moment_a_caller{40};
    static constexpr int callers_max = 128;

    int expected_ = 0;
    Time until_;
};

}  // namespace loyal::client
