// LinkFaults decides what happens to each frame on one outgoing connection with an injected network fault (the `net`
// faults of faults/fault.h). It has no sockets or timers; FaultyLinks applies its decisions. The faults have the same
// meaning in the simulator (sim/devices/network.cpp):
// - cut, drop: the frame is lost, always or with the given probability.
// - rate: frames are sent at the given bytes per second. A frame is lost if more than held_bytes_max is already
//   waiting, as at a congested router.
// - delay, jitter: each frame is delayed by `delay` plus a random time of up to `jitter`. Order is preserved.
// - reorder: with the given probability, a frame is delayed further, so that later frames overtake it.
// - duplicate: with the given probability, a frame is sent twice.
//
// The decisions depend only on the seed and the calls made. Times are in microseconds on any monotonic clock.
// Single-threaded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "faults/fault.h"

namespace loyal::replica {

struct LinkFaultCounters {  // Frame counts of one faulty connection. They only increase.
    std::uint64_t frames = 0, lost = 0, duplicated = 0, delayed = 0;
};

class LinkFaults {
 public:
    explicit LinkFaults(std::uint64_t seed) : state_(seed) {}

    // Replaces the injected network fault. Frames that were already delayed are still sent at their scheduled time, and
    // new frames may overtake them.
    void set(const faults::LinkFault& fault) {
        fault_ = fault;
        busy_until_us_ = last_us_ = 0;
    }
    [[nodiscard]] const faults::LinkFault& in_force() const { return fault_; }
    // Decides when a frame of size `bytes` is sent. Returns one send time normally, none if the fault drops the frame,
    // and two if it duplicates the frame. No time is earlier than `now_us`.
    [[nodiscard]] std::vector<std::uint64_t> depart(std::uint64_t now_us, std::size_t bytes);
    [[nodiscard]] const LinkFaultCounters& counters() const { return counters_; }

    static constexpr std::uint64_t held_bytes_max = std::uint64_t{4} << 20U;

 private:
    [[nodiscard]] bool chance(double probability);
    [[nodiscard]] std::uint64_t below(std::uint64_t bound);
    [[nodiscard]] std::uint64_t departure(std::uint64_t now_us, std::size_t bytes);
    [[nodiscard]] bool is_backed_up(std::uint64_t now_us) const;

    faults::LinkFault fault_;
    std::uint64_t state_;
    // The time at which the connection will have sent all frames queued so far. It is used only to simulate an injected
    // bandwidth limit.
    std::uint64_t busy_until_us_ = 0;
    // Scheduled send time of the last in-order frame. Later frames are not sent before this time, which preserves their
    // order. Frames that the injected fault reorders are exempt.
    std::uint64_t last_us_ = 0;
    LinkFaultCounters counters_;
};

}  // namespace loyal::replica
