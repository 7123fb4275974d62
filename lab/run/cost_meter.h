// CostMeter turns the counters that replicas report into the costs of a period. Real and simulated runs share it, so
// that their figures mean the same.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "lab/verdict/record.h"

namespace loyal::lab {

// One replica's totals since its process started.
struct ReplicaCounters {
    std::uint64_t executed = 0;  // The height, which survives a restart.
    TrafficByKind traffic;
    std::uint64_t cpu_us = 0;
    std::optional<std::uint64_t> actions = {};  // Absent if the process has had no Byzantine behavior.
};

class CostMeter {
 public:
    // Takes one reading. The readings of one round have the same time, and rounds come in time order.
    void read(double at_s, std::uint16_t replica, const ReplicaCounters& counters);

    // Returns the costs between the first and the last round within the period.
    [[nodiscard]] PhaseCosts between(double from_s, double to_s) const;
    [[nodiscard]] const std::map<std::uint16_t, std::uint64_t>& actions() const { return actions_; }

 private:
    struct Totals {  // Over all processes that the replicas have had.
        double at_s = 0;
        std::uint64_t height = 0;
        TrafficByKind traffic;
        std::map<std::uint16_t, std::uint64_t> cpu_us;
    };

    std::map<std::uint16_t, ReplicaCounters> latest_;
    std::vector<Totals> rounds_;
    std::map<std::uint16_t, std::uint64_t> actions_;
};

}  // namespace loyal::lab
