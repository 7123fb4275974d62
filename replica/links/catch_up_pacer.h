// CatchUpPacer keeps past watch events from filling the queue of a client's connection, in which every later response
// waits behind them. They may be added only while the queue, including the kernel's, holds less than the connection has
// recently sent in two periods. The class does no I/O and reads no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace loyal::replica {

class CatchUpPacer {
 public:
    using Time = std::chrono::steady_clock::time_point;
    static constexpr std::chrono::milliseconds period{100};  // An idle replica refills the queue about this often.
    static constexpr std::uint64_t bytes_min = 128U << 10U;

    // Returns how many bytes may wait. `sent` is the number of bytes that have ever left the kernel's queue. The
    // current period counts too, so that a fast connection reaches its rate within a few ticks.
    [[nodiscard]] std::uint64_t allowance(std::uint64_t sent, Time now) {
        sent = std::max(sent, sent_before_);  // A write in progress makes the caller's count too low.
        if (now - began_ >= period) {
            last_period_ = (sent - sent_before_) / static_cast<std::uint64_t>((now - began_) / period);
            sent_before_ = sent;
            began_ = now;
        }
        return std::max(bytes_min, 2 * std::max(last_period_, sent - sent_before_));
    }

 private:
    Time began_;
    std::uint64_t sent_before_ = 0, last_period_ = 0;
};

}  // namespace loyal::replica
