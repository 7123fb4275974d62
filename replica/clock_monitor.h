// ClockMonitor: compares a replica's clock with the machine's wall clock, the peers' clocks and the timestamps of
// committed blocks. It raises the clock alarms, and saves the clock for the next process. Runs on the event loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "replica/alarms.h"
#include "replica/clock_steps.h"
#include "replica/faulty_clock.h"
#include "replica/node/node.h"
#include "replica/report.h"
#include "replica/workers/clock_record.h"

namespace loyal::replica {

class ClockMonitor {
 public:
    // References outlive the object.
    ClockMonitor(FaultyClock& clock, const Node& node, ClockRecordFile& file, Alarms& alarms)
        : clock_(clock),
          node_(node),
          file_(file),
          alarms_(alarms),
          precision_ms_(node.standing().options.core.precision_ms) {}

    // Call before the node is told of the block (H4).
    void executed(const kvstore::ExecutedBlock& block);
    // Call every few ticks.
    void poll();
    // Updates the record that the next process starts its clock from.
    void save();
    void add_to(Report& report) const;

 private:
    // Returns true if the majority's clocks show that this one is further off than a correct clock can be.
    [[nodiscard]] bool is_clock_off() const;
    // How far the cluster's time is ahead of the wall clock.
    [[nodiscard]] std::int64_t cluster_ahead_us() const;

    FaultyClock& clock_;
    const Node& node_;
    ClockRecordFile& file_;
    Alarms& alarms_;
    const std::uint64_t precision_ms_;
    ClockSteps steps_;
    std::optional<ClockRecord> saved_;  // the last record that this process gave to `file_`
    std::chrono::steady_clock::time_point compared_at_;
};

}  // namespace loyal::replica
