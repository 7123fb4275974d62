// WriteGroup briefly delays writes so that concurrent callers share one request batch (envelope). It does no I/O and
// reads no clock. A program that sends one write at a time never waits. Two rules delay other writes, together by at
// most `hold_max`:
//
// - After N writes complete, new writes wait until N of them have arrived. The callers submit their next writes at
//   slightly different times, so the first two would otherwise each be sent alone. All others would then have to wait,
//   because a local network gets only two envelopes at a time.
// - Writes wait while a larger group is in flight, and then join its callers' next writes. Callers that read between
//   their writes return late, and would otherwise split into small groups. Each group costs a block, and every read
//   waits for the block in flight (rule R2).
#pragma once

#include <algorithm>
#include <chrono>

namespace loyal::client {

class WriteGroup {
 public:
    using Time = std::chrono::steady_clock::time_point;

    void answered(Time now) {
        expected_ = (now < expected_until_ ? expected_ : 0) + 1;
        expected_until_ = now + moment + moment_a_caller * std::min(expected_, callers_max);
        in_flight_ -= in_flight_ > 0 ? 1 : 0;
    }
    void arrived(Time now) {
        expected_ -= expected_ > 0 ? 1 : 0;
        if (held_++ == 0) {
            deadline_ = now + hold_max;
        }
    }
    // Records that the held writes have left. A distant cluster responds too late for the second rule.
    void sent(Time now, bool is_wide_area) {
        in_flight_ = is_wide_area ? 0 : held_;
        in_flight_until_ = now + flight_max;
        expected_ = held_ = 0;
    }
    // Returns the time at which to send the held writes. A time in the past means "send now".
    [[nodiscard]] Time leaves_at() const {
        const Time for_callers = expected_ > 0 ? expected_until_ : Time();
        const Time for_group = in_flight_ > held_ ? in_flight_until_ : Time();
        return std::min(std::max(for_callers, for_group), deadline_);
    }

 private:
    static constexpr std::chrono::microseconds moment{1'000}, moment_a_caller{40}, flight_max{5'000}, hold_max{6'000};
    static constexpr int callers_max = 128;

    int expected_ = 0, held_ = 0;
    // The size of the newest group, less all responses since it left. This is a lower bound, so stuck writes do not
    // delay all later ones.
    int in_flight_ = 0;
    Time expected_until_, in_flight_until_, deadline_;
};

}  // namespace loyal::client
