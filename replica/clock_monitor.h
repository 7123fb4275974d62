// ClockMonitor compares a replica's clock with the machine's wall clock, the peers' clocks and the timestamps of
// committed blocks. It raises the clock alarms, and saves the clock so that the next process can resume it. Runs on the
// event loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "replica/alarms.h"
#include "replica/clock_steps.h"
#include "replica/faults/faulty_clock.h"
#include "replica/node/node.h"
#include "replica/report.h"
#include "replica/workers/clock_record.h"

namespace loyal::replica {

class ClockMonitor {
 public:
    // All references must outlive this object.
    ClockMonitor(FaultyClock& clock, const Node& node, ClockRecordFile& file, Alarms& alarms)
        : clock_(clock),
          node_(node),
          file_(file),
          alarms_(alarms),
          precision_ms_(node.state().options.core.precision_ms) {}

    // Sets the local clock to the wall clock (protocol rule H6). The node decides when.
    void step();
    // Checks the clocks, and raises or clears the clock alarms. Call it every few ticks.
    void poll();
    // Saves the current clock reading, so that the replica can resume its clock from that reading after a restart.
    void save();
    void add_to(Report& report) const;

 private:
    // Returns true if the local clock differs from the peers' clocks by more than the protocol allows for a correct
    // clock.
    [[nodiscard]] bool is_clock_off() const;
    // Returns how far the cluster's time is ahead of the local wall clock, or 0 if it is not ahead.
    [[nodiscard]] std::int64_t cluster_ahead_us() const;
    void check_cluster_time();

    FaultyClock& clock_;
    const Node& node_;
    ClockRecordFile& file_;
    Alarms& alarms_;
    const std::uint64_t precision_ms_;
    ClockSteps steps_;
    std::optional<ClockRecord> saved_;  // The clock reading that this process most recently queued for saving to disk.
    std::chrono::steady_clock::time_point compared_at_;
};

}  // namespace loyal::replica
