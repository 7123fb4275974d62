// A TestCluster driven by a virtual clock, for tests of timers. The cores tick, the network delays or drops packets as
// the test specifies, and clients generate open-loop or closed-loop load.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {

class TimedCluster {
 public:
    explicit TimedCluster(const Shape& shape) : cluster(shape) {}

    // Each envelope is submitted to all replicas in `to`. Open loop: one envelope every `every_ms`. Closed loop: each
    // of the `callers` submits its next envelope once replica `watcher` has executed its previous one.
    struct Load {
        std::uint64_t every_ms = 0;
        std::size_t callers = 0;
        Members to;
        std::size_t watcher = 0;
        std::size_t bytes = 0;  // The minimum size of a closed-loop envelope.
    };
    Load load;
    // Returns a packet's delay in ms, or nullopt to drop it. If unset, all packets arrive immediately.
    std::function<std::optional<std::uint64_t>(const Packet&)> network;
    Members down;  // These replicas do not tick, send or receive.

    // A Geography returns the one-way delay between two replicas. place() applies it to `network` and reports the
    // round-trip times to the cores.
    using Geography = std::function<std::uint64_t(std::size_t, std::size_t)>;
    void place(const Geography& one_way_ms);

    void run(std::uint64_t ms);
    // Runs until `done` returns true. Returns false if `ms` pass first.
    bool run_until(const std::function<bool()>& done, std::uint64_t ms);
    [[nodiscard]] std::uint64_t now_ms() const { return now_ms_; }
    // True if every live replica is in `view`, with no view change pending.
    [[nodiscard]] bool all_in(View view) const;
    [[nodiscard]] View highest_view() const;  // The highest view that any replica has promised.
    [[nodiscard]] std::uint64_t executed_envelopes(std::size_t replica);

    TestCluster cluster;

 private:
    void step();
    void measure_round_trips();
    void send_load();
    void settle();
    void observe(std::size_t replica);

    Geography one_way_ms_;
    std::uint64_t now_ms_ = 0;
    std::uint64_t sent_ = 0;
    std::multimap<std::uint64_t, Packet> under_way_;                   // by time of arrival
    std::map<std::uint64_t, std::uint64_t> open_;                      // session -> sequence number, closed loop
    std::map<std::size_t, std::pair<std::uint64_t, Height>> counted_;  // replica -> envelopes executed up to a height
    std::map<std::uint64_t, std::uint64_t> answered_;  // session -> highest executed number at `watcher`
};

}  // namespace loyal::consensus::test
